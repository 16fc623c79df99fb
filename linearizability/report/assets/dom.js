// Helpers that build elements. Text enters the page only as text nodes and attribute
// values, never as markup.

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name, value);
    else if (value !== undefined && value !== false) element.setAttribute(name, value);
  }
  element.append(...children.flat().filter(child => child || child === 0));
  return element;
}

// html and svg create an element. An attribute whose value is a function is a listener.
const html = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);
const svg = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

const button = (label, click, attributes = {}) => html('button', {type: 'button', click, ...attributes}, label);
const classes = (...names) => names.filter(Boolean).join(' ');
const clamp = (x, low, high) => Math.max(low, Math.min(high, x));
const count = n => n.toLocaleString('en-US');

function formatTime(unit, t) {
  if (unit === 'order') return count(t);
  return (unit === '' ? count(t) : count(t / 1000)) + ' ms';
}

// onKeys calls the handler for a key that is pressed without a modifier.
function onKeys(element, handlers) {
  element.addEventListener('keydown', event => {
    if (!Object.hasOwn(handlers, event.key) || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    handlers[event.key]();
  });
}

// gaps returns the parts of [from, to] that lie outside a section's windows.
function gaps(section, from, to) {
  if (!section.windows) return [];
  const edges = [-Infinity, ...section.windows.flat(), Infinity];
  const out = [];
  for (let i = 0; i < edges.length; i += 2) {
    const gap = [Math.max(edges[i], from), Math.min(edges[i + 1], to)];
    if (gap[0] < gap[1]) out.push(gap);
  }
  return out;
}

