// Creates and changes elements. Values become text or attributes, never markup.

const SVG = "http://www.w3.org/2000/svg";

/** An HTML element with attributes and children. A child that is null is left out. */
export function html(tag, attributes, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/** An SVG element, in the same way. */
export function svg(tag, attributes, ...children) {
  return fill(document.createElementNS(SVG, tag), attributes, children);
}

/** kind: further classes of the style sheet. */
export function button(text, onclick, kind = "") {
  return html("button", { type: "button", class: `action ${kind}`, onclick }, text);
}

/** A text in which commands stand between backquotes. Other backquotes belong to names, and stay. */
export function prose(text) {
  return text.split(/`((?:gossipfl|--|sudo |pip |systemctl )[^`]*)`/).map((part, place) => (place % 2 ? html("code", {}, part) : part));
}

/** Wraps the first items, and folds the rest away.  noun: what they are.  wrap: makes an element of items. */
export function fold(items, noun, wrap, shownMax = 8) {
  const rest = items.slice(shownMax);
  if (rest.length < 2) return [wrap(items)];
  return [wrap(items.slice(0, shownMax)), html("details", {}, html("summary", {}, `${rest.length} more ${noun}`), wrap(rest))];
}

export function find(id) {
  return document.getElementById(id);
}

/** Sets a text if it differs, so that nothing is drawn again without need. */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** The same for a sentence of the server, which can name commands. */
export function setProse(element, text) {
  if (element.textContent !== text.replaceAll("`", "")) element.replaceChildren(...prose(text));
}

/** Gives an element exactly these children, in this order. A moved one keeps the focus. */
export function arrange(parent, children) {
  const wanted = new Set(children);
  for (const child of [...parent.children]) if (!wanted.has(child)) child.remove();
  children.forEach((child, place) => {
    if (parent.children[place] === child) return;
    keepFocus(() => parent.insertBefore(child, parent.children[place] ?? null));
  });
}

/** Whether an element or a view gets other data than the last time. Drawing only then keeps clicks and the focus. */
export function isNew(owner, data) {
  const before = owner.content;
  owner.content = JSON.stringify(data);
  return owner.content !== before;
}

/** Moves or replaces elements. The focused one keeps the focus, or leaves it to `heir` if it is gone. */
export function keepFocus(change, heir = null) {
  const focused = document.activeElement;
  change();
  if (document.activeElement !== focused) (focused.isConnected ? focused : heir)?.focus({ preventScroll: true });
}

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (value === true) element.setAttribute(name, "");
    else if (value !== null && value !== undefined && value !== false) {
      element.setAttribute(name, value);
    }
  }
  element.append(...children.flat().filter((child) => child !== null && child !== undefined));
  return element;
}
