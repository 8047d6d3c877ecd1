// Asks whether a new sensor takes the place of one that has stopped. Only the device's own page does.

import { button, html, isNew, setProse } from "./elements.js";
import { post } from "./server.js";

export class Successors {
  constructor(name) {
    this.name = name;
    this.questions = html("div", {});
    this.said = html("p", { role: "status" });
    this.element = html("div", { class: "successors", hidden: true }, this.questions, this.said);
  }

  /** The buttons stay while the questions do, so that no update swallows a click. */
  show(successions) {
    if (!isNew(this, successions)) return;
    this.questions.replaceChildren(...successions.map((each) => this.ask(each)));
    this.element.hidden = !successions.length && !this.said.textContent;
  }

  ask({ column, sensor, others }) {
    const also = others.length ? ` The same would hold for ${others.join(", ")}.` : "";
    const answer = async (path) => {
      setProse(this.said, (await post(path, { name: this.name, column, sensor })).sentence);
      this.element.hidden = false;
    };
    return html("div", {},
      html("p", {}, html("strong", {}, `Does ${sensor} take the place of ${column}?`), also),
      html("div", { class: "actions" },
        button("Yes, continue", () => answer("replace-sensor"), "main replace"),
        button("No, it is another sensor", () => answer("deny-sensor"), "deny")));
  }
}
