// The viewer of one run: it connects the violations, the filters, the timeline and the stepper.

const OUTCOMES = new Map([['ok', 'succeeded'], ['error', 'refused'], ['fail', 'refused, no effect']]);
const BACKGROUND = new Set(['Checkpoint', 'Journal', 'Reclaim', 'Compact']);
const NEARBY_FAULTS = 4;
const OPERATIONS_IN_VIEW = 250; // at most, when a violation is opened
const CONTEXT = 8; // operations shown on each side of a violation

class Viewer {
  constructor(section) {
    const script = section.querySelector('script');
    const data = this.data = JSON.parse(script.textContent);
    for (const name of ['violations', 'columns', 'rows', 'shared']) data[name] ??= [];
    this.cards = [...section.querySelectorAll('.violation')];
    this.tabs = [...section.querySelectorAll('.tabs button')];
    this.violation = 0;
    this.stepsByPartition = expandSteps(data.steps.items);
    if (data.steps.items.length > 0) this.stepper = new Stepper(this);
    if (data.operations.total > 0 || (this.stepper && !data.counterexample)) this.timeline = new Timeline(this);
    script.after(html('div', {}, this.timeline && this.timelineElements(), this.stepper?.element, this.omissions()));
    this.tabs.forEach((tab, i) => tab.addEventListener('click', () => this.showViolation(i)));
    this.cards.forEach((card, i) => this.completeCard(card, i));
    this.showViolation(0);
    window.addEventListener('resize', () => this.draw());
  }

  get current() { return this.data.violations[this.violation]; }
  time(t) { return formatTime(this.data.unit, t); }
  isInvolved(op, violation = this.violation) { return op.involved?.[violation] !== undefined; }
  showsPartition(p) { return this.partition.value === '' || Number(this.partition.value) === p; }

  // isSuspect reports whether a step is the violation or concerns one of its ops.
  isSuspect(step) {
    const v = this.current;
    return step === this.decisiveStep ||
      (v?.partition === step.partition && !BACKGROUND.has(step.action) && step.t <= v.at && v.ops?.includes(step.op));
  }

  timelineElements() {
    const {timeline} = this, operations = this.data.operations.items;
    const choice = (name, options) => html('select', {name, change: () => this.filterChanged()},
      html('option', {value: ''}, 'all'), [...options].map(([value, text]) => html('option', {value}, text)));
    const clients = [...new Set(operations.map(op => op.client))].sort((a, b) => a.localeCompare(b, 'en', {numeric: true}));
    const partitions = new Map([...this.stepsByPartition.keys()].map(p => [p, p]));
    for (const op of operations) partitions.set(op.partition, op.partitionName ?? op.partition);
    this.client = choice('client', clients.map(name => [name, name]));
    this.partition = choice('partition', [...partitions].sort((a, b) => a[0] - b[0]));
    this.overview = new Overview(timeline);
    this.details = html('dl', {class: 'details card', 'aria-live': 'polite', hidden: ''});
    return [
      html('div', {class: 'toolbar'}, html('h3', {}, 'Timeline'),
        button('Zoom in', () => timeline.zoom(0.5), {name: 'zoom-in'}), button('Zoom out', () => timeline.zoom(2), {name: 'zoom-out'}),
        button('Whole run', () => timeline.showAll(), {name: 'all'}),
        this.current && button('Violation', () => this.showViolation(this.violation), {name: 'violation'}),
        html('label', {}, 'Client ', this.client), html('label', {hidden: partitions.size < 2 && ''}, 'Partition ', this.partition),
        html('span', {class: 'note'}, 'Click a bar for its request and reply. Drag or ← → pans, Ctrl+wheel or + − zooms, ↑ ↓ selects.')),
      this.overview.element, timeline.element, timeline.legend(), this.details,
    ];
  }

  omissions() {
    const {operations, steps, faults, counterexample} = this.data;
    const parts = [[operations, 'operations'], [steps, counterexample ? 'steps' : 'replica events'], [faults, 'faults']]
      .filter(([section]) => section.windows || section.items.length < section.total)
      .map(([section, noun]) => `${count(section.items.length)} of ${section.total ? count(section.total) : 'the'} ${noun}`);
    const where = this.current ? 'nearest to the violations' : 'from the beginning of the run';
    return parts.length > 0 && html('p', {class: 'omitted'},
      `To limit its size, this page holds only ${parts.join(' and ')}, ${where}. `,
      this.timeline && 'The rest is shaded and left out, but the overview counts every operation.');
  }

  // purgeOf returns the purge among a violation's operations, or else the one that lastpurge.go chose.
  purgeOf(index) {
    const v = this.data.violations[index];
    const purges = this.data.operations.items.filter(op => op.purge && op.start <= v.at && (v.partition < 0 || op.partition === v.partition));
    const chosen = op => v.purge && Object.entries(v.purge).every(([field, value]) => op[field] === value);
    return purges.findLast(op => this.isInvolved(op, index)) ?? purges.find(chosen);
  }

  // completeCard adds the nearby purge and faults to a violation, and links its rows to the timeline.
  completeCard(card, index) {
    if (!this.timeline) return;
    const v = this.data.violations[index], list = card.querySelector('dl'), replay = card.querySelector('.replay');
    const add = (term, links) => [html('dt', {}, term), html('dd', {}, links)].forEach(e => list.insertBefore(e, replay));
    const link = (text, click) => button(text, click, {class: 'link'});
    card.querySelectorAll('.number').forEach((number, row) => number.addEventListener('click', () => {
      const op = this.data.operations.items.find(o => o.involved?.[index] === row + 1);
      if (op) this.select(op);
    }));
    for (const op of this.data.operations.items.filter(o => o.involved?.[index] === 0).slice(0, 3)) {
      add('Operation at that time', link(`client ${op.client}: ${op.request} → ${op.reply}`, () => this.select(op)));
    }
    const purge = this.purgeOf(index);
    if (purge && !this.isInvolved(purge, index)) {
      add('Last purge', link(`client ${purge.client} at ${purge.call ?? this.time(purge.start)}: ${purge.request} → ${purge.reply}`, () => this.select(purge)));
    }
    const crashes = this.data.steps.items.filter(s => s.kind === 'crash' && (v.partition < 0 || s.partition === v.partition))
      .map(s => ({Name: `${s.action === 'ProcessCrash' ? 'crash' : 'power loss'} of replica ${s.replica}`, From: s.t, To: s.t}));
    const faults = [...this.data.faults.items, ...crashes].filter(f => f.From <= v.at)
      .sort((a, b) => a.To - b.To).slice(-NEARBY_FAULTS).sort((a, b) => a.From - b.From);
    const describe = f => `${f.Name} ${f.To > f.From ? `from ${this.time(f.From)} to` : 'at'} ${this.time(f.To)}`;
    if (faults.length > 0) add('Last faults', faults.map(f => link(describe(f), () => this.timeline.centre(f.From))));
  }

  showViolation(index) {
    this.violation = index;
    this.cards.forEach((card, i) => { card.hidden = i !== index; });
    this.tabs.forEach((tab, i) => tab.setAttribute('aria-pressed', i === index));
    const v = this.current;
    if (this.stepper) {
      const all = this.data.steps.items;
      const steps = v ? all.filter(s => s.t <= v.at && (v.partition < 0 || s.partition === v.partition)) : [];
      // A trial recovery is no step of the run, so the steps of its millisecond are not to blame.
      const now = steps.filter(s => !v.lost?.trial && s.t === v.at && s.replica === v.replica && !BACKGROUND.has(s.action));
      this.decisiveStep = steps.find(s => s.n === v.event) ?? now.find(s => s.action === v.action) ??
        now.findLast(s => v.ops?.includes(s.op)) ?? now.at(-1);
      const written = v?.lost && steps.find(s => s.t >= v.lost.writes[0].at && s.replica === v.lost.replica);
      this.stepper.show(this.decisiveStep ?? written ?? steps.at(-1) ?? all[0]);
    }
    if (!this.timeline) return;
    this.client.value = '';
    this.partition.value = v?.partition ?? '';
    if (this.partition.selectedIndex < 0) this.partition.value = '';
    this.applyFilters();
    this.showDetails(undefined);
    this.timeline.show(...this.openingView());
  }

  // openingView spans the violation and, as far as they stay legible, its operations and its purge.
  openingView() {
    const v = this.current, operations = this.operations;
    if (!v) return [0, operations[OPERATIONS_IN_VIEW]?.start ?? this.timeline.end];
    const involved = operations.filter(op => this.isInvolved(op)).reverse();
    const suspects = this.data.steps.items.filter(s => this.isSuspect(s)).reverse();
    let from = v.at, to = v.at;
    for (const t of [...involved.map(op => op.start), ...suspects.map(s => s.t), this.purgeOf(this.violation)?.start ?? v.at]) {
      const crowded = operations.filter(op => op.start >= t && op.start <= to).length > OPERATIONS_IN_VIEW;
      if (t < from && !crowded && gaps(this.data.operations, t, to).length === 0) from = t;
    }
    from = Math.min(from, v.lost?.writes[0].at ?? from);
    const span = Math.max(to - from, 10);
    const before = operations.filter(op => op.start < from).at(-CONTEXT)?.start ?? 0;
    const after = operations.filter(op => op.start > to)[CONTEXT]?.start ?? to;
    return [clamp(before, from - 3 * span, from - span / 12), clamp(after, to + span / 8, to + span)];
  }

  showDiskCalls() {
    const calls = this.cards[this.violation].querySelector('.calls');
    calls.open = true;
    calls.querySelector('.decisive')?.scrollIntoView({block: 'center'});
  }

  applyFilters() {
    this.operations = this.data.operations.items.filter(op =>
      this.showsPartition(op.partition) && (this.client.value === '' || op.client === this.client.value));
    this.lanes = clientLanes(this.operations);
  }

  filterChanged() {
    this.applyFilters();
    const step = this.stepper?.step, steps = this.stepsByPartition.get(Number(this.partition.value));
    if (step && steps && !this.showsPartition(step.partition)) this.stepper.show(steps.findLast(s => s.t <= step.t) ?? steps[0]);
    this.draw();
  }

  select(op) {
    if (!this.operations.includes(op)) {
      this.client.value = '';
      this.partition.value = op.partition;
      this.filterChanged();
    }
    this.showDetails(op);
    this.timeline.reveal(op.start, op.end);
    this.draw();
  }

  // selectNeighbour selects the next or the previous operation, or the first one in view.
  selectNeighbour(by) {
    const index = this.operations.indexOf(this.selected), visible = op => this.timeline.overlaps(op.start, op.end);
    const op = index >= 0 ? this.operations[index + by]
      : this.operations.find(o => this.isInvolved(o) && visible(o)) ?? this.operations.find(visible);
    if (op) this.select(op);
  }

  showDetails(op) {
    this.selected = op;
    this.details.hidden = !op;
    if (!op) return;
    const summary = [
      `client ${op.client}`, `partition ${op.partitionName ?? op.partition}`,
      `${op.call ?? this.time(op.start)} to ${op.return ?? this.time(op.end)}`,
      OUTCOMES.get(op.outcome) ?? 'outcome unknown: it may take effect at any later time', op.line && `line ${op.line} of the history`,
    ].filter(Boolean).join(' · ');
    this.details.replaceChildren(
      html('dt', {}, 'Selected'), html('dd', {}, summary),
      html('dt', {}, 'Request'), html('dd', {}, html('code', {}, op.request)),
      html('dt', {}, 'Reply'), html('dd', {}, html('code', {}, op.reply)));
  }

  draw() {
    this.timeline?.draw();
    this.overview?.draw();
  }
}

// A folded run has no width, so its viewer starts when it is opened.
for (const section of document.querySelectorAll('.viewer')) {
  const folded = section.closest('details');
  if (folded) folded.addEventListener('toggle', () => new Viewer(section), {once: true});
  else new Viewer(section);
}
