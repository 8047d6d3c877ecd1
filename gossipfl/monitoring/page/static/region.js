// The form in which a person draws the part of a picture that the device reads.

import { button, html, setProse, setText } from "./elements.js";
import { WHOLE } from "./picture.js";

const EDGES = ["Left", "Top", "Right", "Bottom"];
// A shorter drag is a click, and leaves the region as it is.
const DRAG_MIN = 0.02;

export class RegionForm {
  // What is being drawn, or null while the form is closed.
  region = null;

  /** picture: the `Picture` to draw on.  save: takes the region, and answers like `post`.  onClose: gets a sentence. */
  constructor(picture, { save, onClose }) {
    Object.assign(this, { picture, save, onClose });
    this.inputs = EDGES.map((name, at) => html("input", {
      type: "number", name, min: 0, max: 100, inputmode: "numeric",
      oninput: ({ target }) => picture.setRegion(this.region = this.region.with(at, target.value / 100)),
    }));
    this.failure = html("p", { class: "failed", role: "status" });
    this.element = html(
      "form", { class: "framing", hidden: true, novalidate: true, onsubmit: (event) => this.submit(event) },
      html("h4", {}, "Drag over the part that matters"),
      html("p", { class: "more" }, "The device ignores the rest. After a change it has to learn again what is usual, and words may need new examples."),
      html("div", { class: "edges" }, EDGES.map((name, at) => html("label", {}, `${name} %`, this.inputs[at]))),
      html(
        "div", { class: "words" }, html("button", { class: "action main" }, "Save"),
        button("Whole picture", () => this.set(WHOLE)), button("Cancel", () => this.close()),
      ),
      this.failure,
    );
    picture.element.addEventListener("pointerdown", (event) => this.begin(event));
    picture.element.addEventListener("pointermove", (event) => this.drag(event));
    picture.element.addEventListener("lostpointercapture", () => { this.start = null; });
  }

  open(region) {
    this.element.hidden = false;
    this.picture.element.classList.add("drawing");
    setText(this.failure, "");
    this.set(region ?? WHOLE);
    this.element.querySelector(".main").focus({ preventScroll: true });
  }

  close(sentence = "") {
    [this.region, this.element.hidden] = [null, true];
    this.picture.element.classList.remove("drawing");
    this.onClose(sentence);
  }

  set(region) {
    this.picture.setRegion(this.region = region);
    this.inputs.forEach((input, at) => { input.value = Math.round(100 * region[at]); });
  }

  begin(event) {
    if (!this.region || event.button) return;
    this.start = this.shares(event);
    this.picture.element.setPointerCapture(event.pointerId);
  }

  drag(event) {
    if (!this.start || !this.region) return;
    const [[x, y], [otherX, otherY]] = [this.start, this.shares(event)];
    if (Math.hypot(x - otherX, y - otherY) < DRAG_MIN) return;
    this.set([Math.min(x, otherX), Math.min(y, otherY), Math.max(x, otherX), Math.max(y, otherY)]);
  }

  shares({ clientX, clientY }) {
    const { left, top, width, height } = this.picture.element.getBoundingClientRect();
    return [(clientX - left) / width, (clientY - top) / height].map((each) => Math.round(100 * Math.min(1, Math.max(0, each))) / 100);
  }

  async submit(event) {
    event.preventDefault();
    const { isDone, sentence } = await this.save(this.region);
    if (isDone) this.close(`${sentence}.`);
    else setProse(this.failure, sentence);
  }
}
