/* global duration, moment, link, shape */
/* exported drawPlot */

/** The pixels above the plot and its height, and the percentages of the width at which it lies. */
const PLOT = { top: 12, height: 150, left: 6, width: 93 };

/** Draws each trace as a dot that links to it: its duration over its start. */
function drawPlot(traces) {
  const first = traces.reduce((least, trace) => Math.min(least, trace.start_ns), Infinity);
  const last = traces.reduce((most, trace) => Math.max(most, trace.start_ns), 0);
  const longest = traces.reduce((most, trace) => Math.max(most, trace.duration_ns), 4);
  const step = roundUp(longest / 4);
  const steps = Math.ceil(longest / step);
  const x = (nanos) => `${PLOT.left + PLOT.width * (last > first ? (nanos - first) / (last - first) : 0.5)}%`;
  const y = (nanos) => PLOT.top + PLOT.height * (1 - nanos / (steps * step));
  const grid = Array.from({ length: steps + 1 }, (_, at) => at * step).flatMap((nanos) => [
    shape("line", { x1: `${PLOT.left - 0.6}%`, x2: "100%", y1: y(nanos), y2: y(nanos) }),
    shape("text", { x: 0, y: y(nanos) + 4 }, nanos ? duration(nanos) : "0"),
  ]);
  const ticks = last > first ? [[first, "start"], [(first + last) / 2, "middle"], [last, "end"]] : [[first, "middle"]];
  const times = ticks.map(([nanos, anchor]) =>
    shape("text", { x: x(nanos), y: y(0) + 20, "text-anchor": anchor }, moment(nanos)));
  // The table has the same links for a keyboard.
  const dots = traces.map((trace) => shape("a", { href: link({ trace: trace.trace_id }), tabindex: -1 },
    shape("circle", { cx: x(trace.start_ns), cy: y(trace.duration_ns), r: 4.5, class: trace.errors ? "failed" : "" },
      shape("title", {}, `${trace.service}: ${trace.name}, ${duration(trace.duration_ns)}`))));
  return shape("svg", { role: "img", "aria-label": "The durations of the listed traces over time" },
    ...grid, ...times, ...dots);
}

/** Returns the next number that is 1, 2 or 5 times a power of ten. */
function roundUp(number) {
  const power = 10 ** Math.floor(Math.log10(number));
  return power * [1, 2, 5, 10].find((factor) => factor * power >= number);
}
