/** The last minute of a number, as a line. The current value is shown beside it as text. */
import { h, setAttribute } from "./dom.js";

const points = 60;
const [width, height] = [120, 28];

export function sparkline() {
  const line = h("path", { class: "line" });
  const area = h("path", { class: "area" });
  const box = { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none" };
  const element = h("svg", { class: "sparkline", "aria-hidden": "true", ...box }, area, line);
  /** @type {number[]} */
  const values = [];
  return {
    element,
    /** @param {number | null | undefined} value */
    add(value) {
      values.push(value ?? 0);
      if (values.length > points) values.shift();
      const maxValue = Math.max(1, ...values);
      const step = width / (points - 1);
      const first = width - (values.length - 1) * step;
      const coordinates = values.map((sample, index) => {
        const y = height - 2 - (sample / maxValue) * (height - 4);
        return `${(first + index * step).toFixed(1)} ${y.toFixed(1)}`;
      });
      setAttribute(line, "d", `M${coordinates.join("L")}`);
      setAttribute(area, "d", `M${first} ${height}L${coordinates.join("L")}L${width} ${height}Z`);
    },
  };
}
