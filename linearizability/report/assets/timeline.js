// The timeline: lanes of faults, clients and replicas, with zoom and pan.

const GUTTER = 116;
const AXIS = 20;
const LANE = 20;
const PIN = 18; // the least distance between the centres of two markers
const CHARACTER = 6.2; // the mean width of one
const MAX_LANES = 20; // of faults, of clients and of replicas
const SYMBOLS = {
  purge: 'M0 -6 L5 0 L0 6 L-5 0 Z',
  crash: 'M1 -8 L-5 1 L-1 1 L-2 8 L5 -2 L1 -2 Z',
  notable: 'M-3 0 a3 3 0 1 0 6 0 a3 3 0 1 0 -6 0',
};

// pack distributes intervals, sorted by their start, over as few lanes as possible.
function pack(intervals) {
  const lanes = [];
  for (const interval of intervals) {
    const lane = lanes.find(l => l.at(-1).to <= interval.from);
    if (lane) lane.push(interval);
    else lanes.push([interval]);
  }
  return lanes;
}

// clientLanes groups operations by client. A client that gives up on a request continues
// under a new number, so if there are many, those that do not overlap share a lane.
function clientLanes(operations) {
  const clients = new Map();
  for (const op of operations) {
    if (!clients.has(op.client)) clients.set(op.client, {name: op.client, from: op.start, to: op.end, operations: []});
    const client = clients.get(op.client);
    client.to = Math.max(client.to, op.end);
    client.operations.push(op);
  }
  const lanes = clients.size > 6 ? pack(clients.values()) : [...clients.values()].map(client => [client]);
  return lanes.sort((a, b) => a[0].name.localeCompare(b[0].name, 'en', {numeric: true}));
}

class Timeline {
  constructor(viewer) {
    this.viewer = viewer;
    this.data = viewer.data;
    this.element = svg('svg', {class: 'timeline', tabindex: 0, role: 'application', 'aria-label': 'timeline'});
    this.from = 0;
    this.to = this.end = Math.max(this.data.end, 1);
    this.faults = this.data.faults.items.map(f => ({name: f.Name, from: f.From, to: f.To})).sort((a, b) => a.from - b.from);
    this.listen();
  }

  listen() {
    const zoomIn = () => this.zoom(0.5);
    onKeys(this.element, {
      '+': zoomIn, '=': zoomIn, '-': () => this.zoom(2), '0': () => this.showAll(),
      ArrowLeft: () => this.pan(-0.2), ArrowRight: () => this.pan(0.2),
      ArrowUp: () => this.viewer.selectNeighbour(-1), ArrowDown: () => this.viewer.selectNeighbour(1),
      v: () => this.viewer.showViolation(this.viewer.violation),
    });
    this.element.addEventListener('wheel', event => {
      if (event.ctrlKey || event.metaKey) this.zoom(Math.exp(clamp(event.deltaY, -50, 50) / 120), this.timeAt(event));
      else if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) this.pan(event.deltaX / this.width);
      else return;
      event.preventDefault();
    }, {passive: false});
    this.element.addEventListener('pointerdown', down => {
      let x = down.clientX;
      this.element.onpointermove = move => {
        if (!move.buttons) this.element.onpointermove = null;
        if (!move.buttons || (x === down.clientX && Math.abs(move.clientX - x) < 4)) return; // a click
        this.element.setPointerCapture(move.pointerId);
        this.pan((x - move.clientX) / this.width);
        x = move.clientX;
      };
    });
  }

  get width() { return Math.max(this.element.clientWidth - GUTTER - 12, 100); }
  x(t) { return GUTTER + clamp((t - this.from) / (this.to - this.from) * this.width, -20, this.width + 30); }
  timeAt(event) {
    return this.from + (event.clientX - this.element.getBoundingClientRect().left - GUTTER) / this.width * (this.to - this.from);
  }
  overlaps(from, to) { return from <= this.to && to >= this.from; }

  show(from, to) {
    const margin = this.end / 50 + 1;
    const span = clamp(to - from, 4, this.end + 2 * margin);
    this.from = clamp((from + to - span) / 2, -margin, this.end + margin - span);
    this.to = this.from + span;
    this.viewer.draw();
  }
  showAll() { this.show(-this.end, 2 * this.end + 2); }
  centre(t) { this.show(t - (this.to - this.from) / 2, t + (this.to - this.from) / 2); }
  reveal(from, to) { if (!this.overlaps(from, to)) this.centre(from); }
  pan(fraction) { this.centre((this.from + this.to) / 2 + fraction * (this.to - this.from)); }
  zoom(factor, around = this.pivot()) { this.show(around - (around - this.from) * factor, around + (this.to - around) * factor); }

  // pivot is the time that stays in place when a button or key zooms.
  pivot() {
    const visible = [this.viewer.selected?.start, this.viewer.current?.at].find(t => this.overlaps(t, t));
    return visible ?? (this.from + this.to) / 2;
  }

  draw() {
    this.shapes = [];
    this.labels = [];
    this.pins = [];
    this.y = AXIS;
    this.drawFaults();
    this.drawClients();
    this.drawReplicas();
    this.drawLostWrites();
    this.element.setAttribute('height', this.y + 2);
    this.element.replaceChildren(svg('g', {}, this.shapes, this.axis(), this.moments(), this.pins,
      svg('rect', {class: 'gutter', width: GUTTER, height: this.y}), this.labels));
  }

  // lane starts a lane and returns its top.
  lane(label) {
    const y = this.y;
    this.y += LANE;
    this.shapes.push(svg('rect', {class: 'lane', x: GUTTER, y, width: '100%', height: LANE - 1}));
    const text = label.length > 18 ? label.slice(0, 17) + '…' : label;
    this.labels.push(svg('text', {class: 'soft', x: GUTTER - 8, y: y + 14, 'text-anchor': 'end'}, text));
    return y;
  }

  // group draws the first MAX_LANES lanes and shades the times that the page left out.
  group(lanes, section, drawLane) {
    const top = this.y;
    lanes.slice(0, MAX_LANES).forEach(drawLane);
    if (lanes.length === 0) return;
    for (const [from, to] of gaps(section, this.from, this.to)) {
      const x = this.x(from), width = this.x(to) - x;
      this.shapes.push(svg('rect', {class: 'left-out', x, y: top, width, height: this.y - top}));
      if (width > 60) this.shapes.push(svg('text', {x: x + width / 2, y: top + 14, 'text-anchor': 'middle'}, 'left out'));
    }
    if (lanes.length > MAX_LANES) {
      this.shapes.push(svg('text', {x: GUTTER + 6, y: this.y + 13}, `${lanes.length - MAX_LANES} more lanes are hidden`));
      this.y += LANE;
    }
    this.y += 6;
  }

  // bar draws an interval with the first of the texts that fits.
  bar(from, to, y, attributes, title, ...texts) {
    const x = this.x(from), width = Math.max(this.x(to) - x, 3), left = Math.max(x, GUTTER);
    this.shapes.push(svg('rect', {x, y: y + 2, width, height: LANE - 5, rx: 2, ...attributes}, svg('title', {}, title)));
    const text = texts.find(t => t.length * CHARACTER + 10 < Math.min(x + width, GUTTER + this.width) - left);
    if (text) this.shapes.push(svg('text', {x: left + 9, y: y + 13.5}, text));
  }

  drawFaults() {
    const visible = this.faults.filter(f => this.overlaps(f.from, f.to));
    const lanes = pack(visible.map(f => this.placeFault(f, visible.length <= MAX_LANES)).sort((a, b) => a.from - b.from));
    if (lanes.length === 0 && this.faults.length > 0) lanes.push([]);
    const label = this.viewer.stepper ? 'planned faults' : 'faults';
    this.group(lanes, this.data.faults, (faults, i) => {
      const y = this.lane(i === 0 ? label : '');
      for (const {fault, short, labelAt} of faults) {
        this.bar(fault.from, fault.to, y, {class: 'fault'}, fault.name, fault.name, short);
        if (labelAt) this.shapes.push(svg('text', {x: labelAt, y: y + 13.5}, short));
      }
    });
  }

  // placeFault returns the pixels that a fault takes. If there is room, a label that does not fit into the bar goes beside it.
  placeFault(fault, room) {
    const short = fault.name.split(/,| \(/)[0], width = short.length * CHARACTER + 10, edge = GUTTER + this.width;
    const from = Math.max(this.x(fault.from), GUTTER), to = Math.min(this.x(fault.to), edge);
    if (width < to - from || !room) return {fault, short, from, to};
    if (to + width < edge) return {fault, short, from, to: to + width, labelAt: to + 6};
    return {fault, short, from: from - width, to, labelAt: from - width};
  }

  drawClients() {
    const viewer = this.viewer;
    const matters = op => viewer.isInvolved(op) || op === viewer.selected;
    let lanes = viewer.lanes;
    if (lanes.length > MAX_LANES) {
      const weight = lane => Number(lane.some(client => client.operations.some(matters)));
      lanes = lanes.toSorted((a, b) => weight(b) - weight(a));
    }
    this.group(lanes, this.data.operations, lane => {
      const visible = lane.filter(client => this.overlaps(client.from, client.to));
      const names = (visible.length ? visible : lane).map(client => client.name);
      const y = this.lane((names.length > 1 ? 'clients ' : 'client ') + names.join(', '));
      const operations = visible.flatMap(client => client.operations).filter(op => this.overlaps(op.start, op.end));
      let covered = -Infinity;
      for (const op of operations.filter(op => !matters(op))) {
        if (!op.purge && this.x(op.end) < covered + 2) continue; // hidden behind its predecessor
        covered = this.x(op.end);
        this.drawOperation(op, y);
      }
      for (const op of operations.filter(matters)) this.drawOperation(op, y);
      this.drawPins(operations.filter(op => viewer.isInvolved(op)), y);
    });
  }

  drawOperation(op, y) {
    const viewer = this.viewer, involved = viewer.isInvolved(op), click = () => viewer.select(op);
    const style = classes('op', ['error', 'fail', 'info', 'open'].find(o => o === op.outcome),
      op.purge && 'purge', involved && 'culprit', op === viewer.selected && 'selected');
    const text = `${op.request} → ${op.reply}`;
    this.bar(op.start, op.end, y, {class: style, click}, text, text, op.request, op.name);
  }

  // drawPins numbers the involved operations of a lane. Markers that would overlap move apart, and keep their order.
  drawPins(operations, y) {
    const places = operations.map(op => this.x(op.start) - 8), cy = y + 9.5;
    for (let i = places.length - 2; i >= 0; i--) places[i] = Math.min(places[i], places[i + 1] - PIN);
    operations.forEach((op, i) => {
      const x = Math.max(places[i], GUTTER + 9 + i * PIN);
      this.shapes.push(svg('line', {class: 'tether', x1: x, x2: this.x(op.start), y1: cy, y2: cy}));
      this.pins.push(svg('circle', {class: 'pin', cx: x, cy, r: 8, click: () => this.viewer.select(op)}),
        svg('text', {class: 'pin', x, y: y + 13.5}, op.involved[this.viewer.violation] || '!'));
    });
  }

  drawReplicas() {
    const {columns, steps} = this.data;
    const partitions = [...this.viewer.stepsByPartition.keys()].filter(p => this.viewer.showsPartition(p));
    const lanes = partitions.flatMap(partition => columns.map((name, column) => ({partition, name, column})));
    this.group(lanes, steps, ({partition, name, column}) => {
      const y = this.lane(partitions.length > 1 ? `${name} · p${partition}` : name);
      const list = this.viewer.stepsByPartition.get(partition);
      this.drawBands(list, column, y);
      this.drawEvents(list.filter(s => s.replica === column + 1 && this.overlaps(s.t, s.t)), y);
    });
  }

  // drawLostWrites shows each dropped write as a bar that lasts until the power loss.
  drawLostWrites() {
    const lost = this.viewer.current?.lost, click = () => this.viewer.showDiskCalls();
    lost?.writes.forEach((write, i) => {
      const y = this.lane(i === 0 ? `disk of replica ${lost.replica}` : '');
      if (!this.overlaps(write.at, lost.at)) return;
      const text = `lost write: ${write.label}`, width = text.length * CHARACTER + 10, x = this.x(write.at), end = this.x(lost.at);
      const fits = width < Math.min(end, GUTTER + this.width) - Math.max(x, GUTTER), left = x - width > GUTTER;
      this.bar(write.at, lost.at, y, {class: 'op culprit lost', click}, write.text, text);
      if (!fits) this.shapes.push(svg('text', {x: left ? x - 8 : end + 12, y: y + 13.5, 'text-anchor': left ? 'end' : 'start'}, text));
      this.pins.push(svg('path', {class: 'event crash', d: SYMBOLS.crash, transform: `translate(${end + 4} ${y + 9.5})`, click},
        svg('title', {}, lost.event)));
    });
  }

  // drawBands shows a replica's generation, its downtime and its leadership.
  drawBands(steps, column, y) {
    const generationRow = this.data.rows.indexOf('generation'), bands = [];
    const known = this.data.steps.windows ?? [[0, this.end]];
    for (const step of steps) {
      const cells = step.states[column], last = bands.at(-1);
      const generation = cells[generationRow], leader = cells[0].endsWith('leader');
      if (last && last.generation === generation && last.leader === leader && step.t <= last.to) continue;
      if (last) last.to = Math.min(last.to, step.t);
      bands.push({from: step.t, to: known.find(w => w[1] >= step.t)?.[1] ?? step.t, generation, leader});
    }
    for (const {from, to, generation, leader} of bands.filter(b => b.from < b.to && this.overlaps(b.from, b.to))) {
      const text = generation ? `generation ${generation}` : 'down';
      const end = Math.min(to, this.end), left = this.x(Math.max(from, this.from)), right = this.x(Math.min(end, this.to));
      this.bar(from, end, y, {class: generation ? `g${generation % 4}` : 'down'}, text);
      // The label is centred, because a purge's symbols crowd both ends of a band.
      if (right - left > text.length * 7) this.shapes.push(svg('text', {x: (left + right) / 2, y: y + 13.5, 'text-anchor': 'middle'}, text));
      if (leader && right > left) this.shapes.push(svg('rect', {class: 'leader', x: left, y: y + LANE - 4, width: right - left, height: 2}));
    }
  }

  drawEvents(steps, y) {
    const viewer = this.viewer, drawn = new Set();
    for (const step of steps) {
      const culprit = viewer.isSuspect(step), x = this.x(step.t), place = `${step.kind} ${culprit} ${Math.round(x / 3)}`;
      if ((!step.kind && !culprit) || (drawn.has(place) && step !== viewer.decisiveStep)) continue;
      drawn.add(place);
      (step === viewer.decisiveStep ? this.pins : this.shapes).push(svg('path', {
        class: classes('event', step.kind, culprit && 'culprit'), d: SYMBOLS[step.kind ?? 'notable'],
        transform: `translate(${x} ${y + 9.5}) scale(${step === viewer.decisiveStep ? 1.6 : 1})`, click: () => viewer.stepper.go(step),
      }, svg('title', {}, step.text)));
    }
  }

  axis() {
    const least = Math.max((this.to - this.from) / this.width * 110, 1), power = 10 ** Math.floor(Math.log10(least));
    const distance = [1, 2, 5, 10].map(n => n * power).find(d => d >= least), out = [];
    const first = Math.max(Math.ceil(this.from / distance), 0);
    for (let i = 0; i < 40 && (first + i) * distance <= this.to; i++) {
      const t = (first + i) * distance, x = this.x(t);
      out.push(svg('line', {class: 'grid', x1: x, x2: x, y1: 4, y2: AXIS}), svg('text', {class: 'soft', x: x + 4, y: 14}, formatTime(this.data.unit, t)));
    }
    if (this.data.unit === 'order') this.labels.push(svg('text', {class: 'soft', x: GUTTER - 8, y: 14, 'text-anchor': 'end'}, 'order, not time'));
    return out;
  }

  // moments marks the violation and the stepper's position.
  moments() {
    const line = (t, style) => this.overlaps(t, t) && svg('line', {class: style, x1: this.x(t), x2: this.x(t), y1: 2, y2: this.y});
    const at = this.viewer.current?.at;
    return [
      line(this.viewer.stepper?.step?.t, 'cursor'), line(at, 'moment'),
      this.overlaps(at, at) && svg('text', {class: 'moment', x: this.x(at) - 4, y: 14, 'text-anchor': 'end'}, 'violation'),
    ];
  }

  legend() {
    const entry = (text, shape) => html('span', {}, svg('svg', {width: 18, height: 16}, shape), text);
    const box = (text, style, y = 2, height = 12) => entry(text, svg('rect', {class: style, x: 1, y, width: 16, height, rx: 2}));
    const symbol = (text, kind) => entry(text, svg('path', {class: `event ${kind}`, d: SYMBOLS[kind], transform: 'translate(9 8)'}));
    return html('div', {class: 'legend'},
      this.viewer.current && box('involved', 'op culprit'), box('purge', 'op purge'), box('succeeded', 'op'),
      box('refused', 'op error'), box('outcome unknown', 'op info'),
      this.viewer.stepper && [box('leader', 'leader', 7, 2), symbol('purge step', 'purge'),
        symbol('crash or power loss', 'crash'), symbol('boot, election, transfer', 'notable')]);
  }
}

