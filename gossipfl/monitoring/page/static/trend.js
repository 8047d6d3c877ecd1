// Draws how the quality has developed.

import { svg } from "./elements.js";

/** A line in a box of the given size. Without at least two values, an empty box. */
export function drawTrend(values, width, height, label) {
  const meaning = label ? { role: "img", "aria-label": label } : { "aria-hidden": "true" };
  const picture = svg("svg", { viewBox: `0 0 ${width} ${height}`, class: "trend", ...meaning });
  if (values.length < 2) return picture;
  const [low, high] = range(values);
  const edge = 2;
  const points = values.map((value, place) => [
    edge + (place / (values.length - 1)) * (width - 2 * edge),
    height - edge - ((value - low) / (high - low)) * (height - 2 * edge),
  ]);
  const line = points.map((point) => point.map((each) => each.toFixed(1)).join(" ")).join("L");
  const last = points.at(-1);
  picture.append(
    svg("path", { class: "area", d: `M${line}L${last[0]} ${height}L${edge} ${height}Z` }),
    svg("path", { class: "line", d: `M${line}` }),
    svg("circle", { cx: last[0], cy: last[1], r: 1.8 }),
  );
  return picture;
}

/** Small changes of a good model should look small. */
function range(values) {
  const low = Math.min(...values);
  const high = Math.max(...values);
  const middle = (low + high) / 2;
  const half = Math.max(high - low, 0.1 * Math.abs(middle), 1e-9) / 2;
  return [middle - half, middle + half];
}
