// The stepper: the events of a trace or the steps of a counterexample, and the state of
// each replica after the current one.

const LISTED_STEPS = 11;
const ROW_HINTS = new Map([
  ['status', ''], ['incarnation', 'life of the partition'], ['generation', 'counts purges'], ['boundary', 'last op purged'],
  ['applied op', 'Raft index'], ['start', 'first offset'], ['end', 'next offset'], ['bookmarks', 'consumer offsets'],
  ['messages', 'readable, with their offsets'],
]);
const SHARED_HINTS = new Map([['commit', 'last committed op'], ['intent', 'requested generation'], ['log', 'replicated ops']]);

// expandSteps gives every step the full state, and groups the steps by partition.
function expandSteps(steps) {
  const partitions = new Map();
  for (const step of steps) {
    if (!partitions.has(step.partition)) partitions.set(step.partition, []);
    const list = partitions.get(step.partition);
    step.previous = list.at(-1);
    step.states = {...step.previous?.states, ...step.states};
    step.shared ??= step.previous?.shared;
    list.push(step);
  }
  return new Map([...partitions].sort((a, b) => a[0] - b[0]));
}

// compareCell says how one replica's value relates to those of the other running replicas.
// It 'differs' if another has a different value, which lag can explain. It is a 'conflict'
// if the other is in the same generation and, for all but the boundary, serves at the same op.
function compareCell(rows, states, column, row) {
  const name = rows[row], mine = states[column];
  const value = (cells, rowName) => cells[rows.indexOf(rowName)];
  const known = cells => value(cells, 'status') !== 'down' && cells[row] && !/unknown|–/.test(cells[row]);
  if (name === 'status' || !known(mine)) return '';
  const others = Object.values(states).filter(cells => known(cells) && cells[row] !== mine[row]);
  const same = (cells, ...names) => names.every(n => value(cells, n) === value(mine, n));
  const serving = cells => value(cells, 'status')?.startsWith('serving');
  const conflicts = cells => same(cells, 'incarnation', 'generation') &&
    (name === 'boundary' || (ROW_HINTS.has(name) && serving(cells) && serving(mine) && same(cells, 'applied op')));
  return others.some(conflicts) ? 'conflict' : others.length ? 'differs' : '';
}

class Stepper {
  constructor(viewer) {
    this.viewer = viewer;
    this.data = viewer.data;
    const model = this.data.counterexample;
    this.noun = model ? 'step' : 'event';
    this.back = button('← Previous', () => this.move(-1), {name: 'previous'});
    this.forward = button('Next →', () => this.move(1), {name: 'next'});
    this.slider = html('input', {type: 'range', 'aria-label': this.noun, input: () => this.go(this.steps[this.slider.valueAsNumber])});
    this.routine = html('input', {type: 'checkbox', name: 'routine', checked: model && '', change: () => this.go(this.step)});
    this.list = html('ol', {class: 'steps card'});
    this.state = html('div', {class: 'state card', 'aria-live': 'polite'});
    this.body = html('div', {class: 'stepper', tabindex: 0, role: 'group', 'aria-label': 'stepper'}, this.list, this.state);
    this.element = html('div', {},
      html('div', {class: 'toolbar'}, html('h3', {}, model ? 'Step by step' : 'Replicas, step by step'),
        button('First', () => this.move(-Infinity), {name: 'first'}), this.back, this.forward, this.slider,
        html('label', {hidden: model && ''}, this.routine, ' include appends, reads and checkpoints'),
        html('span', {class: 'note'}, 'Keys: ← → step, Home, End')),
      this.body);
    onKeys(this.element, {
      ArrowLeft: () => this.move(-1), ArrowUp: () => this.move(-1), ArrowRight: () => this.move(1), ArrowDown: () => this.move(1),
      Home: () => this.move(-Infinity), End: () => this.move(Infinity),
    });
  }

  move(by) { this.go(this.steps[clamp(this.steps.indexOf(this.step) + by, 0, this.steps.length - 1)]); }

  // go makes a step the current one and moves the timeline to it.
  go(step) {
    this.show(step);
    this.viewer.timeline?.reveal(step.t, step.t);
    this.viewer.draw();
  }

  show(step) {
    this.step = step;
    this.steps = this.viewer.stepsByPartition.get(step.partition)
      .filter(s => this.routine.checked || s.kind || s === step || this.viewer.isSuspect(s));
    const index = this.steps.indexOf(step);
    const focused = [this.list, this.state].some(e => e.contains(document.activeElement));
    this.slider.max = this.steps.length - 1;
    this.slider.value = index;
    this.back.setAttribute('aria-disabled', index === 0);
    this.forward.setAttribute('aria-disabled', index === this.steps.length - 1);
    const listed = this.data.counterexample ? 2 * LISTED_STEPS : LISTED_STEPS;
    const first = Math.max(Math.min(index - listed + 3, this.steps.length - listed), 0);
    this.list.replaceChildren(...this.steps.slice(first, first + listed).map(s => this.listItem(s)));
    this.drawState();
    if (focused) this.body.focus({preventScroll: true});
  }

  listItem(step) {
    const when = this.data.counterexample ? `step ${step.n}` : formatTime(this.data.unit, step.t);
    const style = classes(step.kind, this.viewer.isSuspect(step) && 'culprit', step === this.viewer.decisiveStep && 'decisive');
    return html('li', {}, button([
      html('span', {class: 'when'}, when), html('span', {}, this.data.columns[step.replica - 1]),
      html('span', {class: style}, step.text || step.action, step === this.viewer.decisiveStep && ' ← violation'),
    ], () => this.go(step), {'aria-current': step === this.step && 'step', title: step.action, tabindex: -1}));
  }

  // cell shows a value. If this step changed it, a short previous value is shown too.
  cell(value = '', before, style) {
    const changed = before !== undefined && before !== value;
    const struck = changed && value && before.length < 16 && /\w/.test(before);
    const items = value.split(/(?<=,) /).flatMap((item, i) => [i > 0 && ' ', html('span', {}, item)]);
    return html('td', {class: classes(style, changed && 'changed')}, struck && [html('s', {}, before), ' '], items);
  }

  drawState() {
    const {columns, rows, shared, counterexample, steps} = this.data, step = this.step;
    const contiguous = step.previous && gaps(steps, step.previous.t, step.t).length === 0;
    const before = contiguous ? step.previous : undefined;
    const header = () => html('tr', {}, html('td'), columns.map(name => html('th', {scope: 'col'}, name)));
    const replicaRow = name => {
      const row = rows.indexOf(name);
      return html('tr', {'data-row': name}, html('th', {scope: 'row'}, name, ' ', html('small', {}, ROW_HINTS.get(name))),
        columns.map((_, c) => this.cell(step.states[c]?.[row], before?.states[c]?.[row], step.states[c] && compareCell(rows, step.states, c, row))));
    };
    const sharedRow = name => {
      const i = shared.indexOf(name);
      return html('tr', {'data-row': name}, html('th', {scope: 'row'}, name, ' ', html('small', {}, SHARED_HINTS.get(name))),
        this.cell(step.shared?.[i], before?.shared?.[i]));
    };
    const firstLife = Object.values(step.states).every(cells => (cells[rows.indexOf('incarnation')] ?? '1') === '1');
    const main = rows.filter(name => ROW_HINTS.has(name) && !(name === 'incarnation' && firstLife));
    const rest = rows.filter(name => !ROW_HINTS.has(name));
    const ghosts = shared.filter(name => name.startsWith('ghost_'));
    const partition = this.viewer.stepsByPartition.size > 1 ? ` of partition ${step.partition}` : '';
    const open = this.state.querySelector('details')?.open;
    this.state.replaceChildren(html('div', {},
      html('table', {}, html('caption', {}, `State${partition} after ${this.noun} ${count(step.n)}, `, html('code', {}, step.action, step.parameters)),
        main.length > 0 && [header(), ...main.map(replicaRow)]),
      html('table', {}, shared.filter(name => !ghosts.includes(name)).map(sharedRow)),
      rest.length + ghosts.length > 0 && html('details', {open: open && ''}, html('summary', {}, 'Other variables of the model'),
        rest.length > 0 && html('table', {}, header(), rest.map(replicaRow)), html('table', {}, ghosts.map(sharedRow))),
      html('p', {class: 'note'}, html('b', {}, 'Bold'), `: changed by this ${this.noun}. `, columns.length > 1 && [
        html('span', {class: 'differs'}, 'Amber'), ': replicas differ, as when one lags. ',
        html('span', {class: 'conflict'}, 'Red'), ': they differ although neither lags. '],
      !counterexample && 'Values are those that the trace reports; bookmarks after a restart are inferred.')));
  }
}

