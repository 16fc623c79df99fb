// The overview: a histogram of the whole run, which also moves the timeline.

const OVERVIEW_HEIGHT = 28;

class Overview {
  constructor(timeline) {
    this.timeline = timeline;
    const move = event => {
      if (!event.buttons) return;
      const x = event.clientX - this.element.getBoundingClientRect().left - GUTTER;
      timeline.centre(x / timeline.width * timeline.end);
    };
    this.element = svg('svg', {
      class: 'overview', height: OVERVIEW_HEIGHT, role: 'img', 'aria-label': 'operations over the whole run',
      pointerdown: move, pointermove: move,
    });
  }

  draw() {
    const {data, end, width, from, to} = this.timeline;
    const x = t => GUTTER + clamp(t / end, 0, 1) * width;
    const box = (style, start, stop, height, y = OVERVIEW_HEIGHT - height) =>
      height > 0 && svg('rect', {class: style, x: x(start), width: Math.max(x(stop) - x(start), 2), y, height});
    const buckets = data.overview.buckets ?? [];
    const scale = (OVERVIEW_HEIGHT - 8) / Math.max(1, ...buckets.map(b => b[0]));
    const bars = buckets.flatMap(([all, unknown, purges], i) => {
      const start = i * data.overview.width, stop = start + data.overview.width;
      return [box('all', start, stop, all * scale), box('unknown', start, stop, unknown * scale), box('purges', start, stop, purges && 3, 2)];
    });
    this.element.replaceChildren(svg('g', {},
      svg('text', {class: 'soft', x: GUTTER - 8, y: 18, 'text-anchor': 'end'}, 'whole run'), bars,
      gaps(data.operations, 0, end).map(([start, stop]) => box('left-out', start, stop, OVERVIEW_HEIGHT)),
      box('viewport', from, to, OVERVIEW_HEIGHT - 2, 1),
      data.violations.map(v => svg('line', {class: 'moment', x1: x(v.at), x2: x(v.at), y1: 0, y2: OVERVIEW_HEIGHT}))));
  }
}

