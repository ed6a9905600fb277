// Builds and updates elements. Strings become text nodes: nothing in the console parses markup.

/**
 * Makes an element. Attributes and children that are false, null or undefined are left out.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} attributes
 * @param {Child[]} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function h(tag, attributes, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/** @type {(tag: keyof SVGElementTagNameMap, attributes: Attributes, ...children: Child[]) => SVGElement} Like h. */
export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

/** @type {<E extends Element>(element: E, attributes: Attributes, children: Child[]) => E} */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) Object.assign(element, {[name]: value});
    else if (present(value)) element.setAttribute(name, value === true ? '' : String(value));
  }
  append(element, children);
  return element;
}

/** @param {unknown} value */
const present = value => value !== false && value !== null && value !== undefined;

/** @type {(element: Element, child: Child) => void} */
function append(element, child) {
  if (Array.isArray(child)) child.forEach(each => append(element, each));
  else if (child instanceof Node) element.append(child);
  else if (present(child) && child !== '') element.append(visible(String(child)));
}

const invisible = /[\0-\x08\v\f\x0e-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

/**
 * Writes control characters as escapes. A browser would show them as boxes, or reverse the text that follows.
 * @param {string} text
 */
const visible = text => text.replace(invisible, character => {
  const code = character.charCodeAt(0).toString(16).toUpperCase();
  return code.length > 2 ? '\\u' + code.padStart(4, '0') : '\\x' + code.padStart(2, '0');
});

/** @type {(id: string) => HTMLElement} An element that index.html or the page's head always has. */
export const part = id => /** @type {HTMLElement} */ (document.getElementById(id));

/**
 * Gives an element new children and changes only what differs, so a refresh keeps focus, selection and scroll
 * positions. It leaves the children of an element with the attribute data-own alone.
 * @type {(element: Element, ...children: Child[]) => void}
 */
export function update(element, ...children) {
  adoptChildren(element, h('div', {}, children));
}

/** @type {(shown: Element, wanted: Element) => void} */
function adoptChildren(shown, wanted) {
  const old = [...shown.childNodes], fresh = [...wanted.childNodes];
  fresh.forEach((node, i) => old[i] ? adopt(old[i], node) : shown.append(node));
  old.slice(fresh.length).forEach(node => node.remove());
}

/** @type {(shown: ChildNode, wanted: ChildNode) => void} */
function adopt(shown, wanted) {
  if (shown instanceof Text && wanted instanceof Text) {
    if (shown.data !== wanted.data) shown.data = wanted.data;
  } else if (!(shown instanceof HTMLElement && wanted instanceof HTMLElement) || shown.nodeName !== wanted.nodeName ||
      shown.dataset.own !== wanted.dataset.own) {
    shown.replaceWith(wanted);
  } else if (shown.dataset.own === undefined) {
    for (const name of shown.getAttributeNames()) {
      if (!wanted.hasAttribute(name)) shown.removeAttribute(name);
    }
    for (const {name, value} of wanted.attributes) {
      if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
    }
    shown.onclick = wanted.onclick;
    adoptChildren(shown, wanted);
  }
}
