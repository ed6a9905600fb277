// Builds and updates elements. Strings become text nodes: nothing in the console parses markup.

// h makes an element. Attributes and children that are false, null or undefined are left out.
export function h(tag, attributes, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) element[name] = value;
    else if (present(value)) element.setAttribute(name, value === true ? '' : value);
  }
  for (const child of children.flat(Infinity)) {
    if (present(child) && child !== '') element.append(child);
  }
  return element;
}

const present = value => value !== false && value !== null && value !== undefined;

// update gives an element new children and changes only what differs, so a refresh keeps focus, selection and scroll
// positions.
export function update(element, ...children) {
  adoptChildren(element, h('div', {}, children));
}

function adoptChildren(shown, wanted) {
  const old = [...shown.childNodes], fresh = [...wanted.childNodes];
  fresh.forEach((node, i) => old[i] ? adopt(old[i], node) : shown.append(node));
  old.slice(fresh.length).forEach(node => node.remove());
}

function adopt(shown, wanted) {
  if (shown.nodeName !== wanted.nodeName) {
    shown.replaceWith(wanted);
  } else if (shown.nodeType === Node.TEXT_NODE) {
    if (shown.data !== wanted.data) shown.data = wanted.data;
  } else {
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
