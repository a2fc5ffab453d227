/**
 * Counters, gauges and histograms, in the text format of Prometheus.
 *
 * There is no library for this, because a call of etcd's API adds to five of them, and with labels the
 * usual one takes 1 to 4 µs for each.
 *
 * @see https://prometheus.io/docs/instrumenting/exposition_formats/
 */
type Labels = Readonly<Record<string, string>>;

type Described = {
  readonly name: string;
  readonly help: string;
  readonly labels?: readonly string[];
};

export type Counter = { add(by: number, labels?: Labels): void; text(): string };
export type Histogram = { observe(value: number, labels?: Labels): void; text(): string };
export type Gauge = { text(): string };

/** @param type a gauge may also decrease */
export function createCounter(described: Described, type: "gauge" | "counter"): Counter {
  const series = seriesOf(described, () => ({ value: 0 }));
  return {
    add(by, labels) {
      series.at(labels).value += by;
    },
    text() {
      const { name } = described;
      const lines = series.all.map(([labels, { value }]) => line(name, labels, value));
      return headOf(described, type) + lines.join("");
    },
  };
}

/** @param read returns null if there is no value at present */
export function createGauge(
  described: Described,
  type: "gauge" | "counter",
  read: () => number | null,
): Gauge {
  return {
    text() {
      const value = read();
      return headOf(described, type) + (value === null ? "" : line(described.name, "", value));
    },
  };
}

/** @param buckets the upper bounds, in order */
export function createHistogram(described: Described, buckets: readonly number[]): Histogram {
  const { name } = described;
  const bounds = [...buckets, Number.POSITIVE_INFINITY];
  const series = seriesOf(described, () => ({ counts: bounds.map(() => 0), sum: 0 }));

  function linesOf(labels: string, { counts, sum }: { counts: number[]; sum: number }): string {
    const before = labels === "" ? "" : `${labels},`;
    let total = 0;
    const lines = bounds.map((bound, place) => {
      total += counts[place] ?? 0;
      const printed = Number.isFinite(bound) ? bound : "+Inf";
      return line(`${name}_bucket`, `${before}le="${printed}"`, total);
    });
    return lines.join("") + line(`${name}_sum`, labels, sum) + line(`${name}_count`, labels, total);
  }

  return {
    observe(value, labels) {
      const distribution = series.at(labels);
      let place = 0;
      while (value > (bounds[place] ?? 0)) place += 1;
      distribution.counts[place] = (distribution.counts[place] ?? 0) + 1;
      distribution.sum += value;
    },
    text: () => headOf(described, "histogram") + series.all.map((one) => linesOf(...one)).join(""),
  };
}

/** A tree with one level per label. Joining the values into one key takes more than twice as long. */
type Branch<Held> = { readonly by: Map<string, Branch<Held>>; held: Held | null };

/** The values of a metric for each set of labels. */
function seriesOf<Held>({ labels: names = [] }: Described, begin: () => Held) {
  const all: (readonly [labels: string, held: Held])[] = [];
  const root: Branch<Held> = { by: new Map(), held: null };
  /** Frequent callers pass the same object again and again. */
  let last: { readonly labels: Labels | undefined; readonly held: Held } | null = null;

  function at(labels: Labels | undefined): Held {
    if (last === null || last.labels !== labels) last = { labels, held: find(labels) };
    return last.held;
  }

  function find(labels: Labels | undefined): Held {
    let branch = root;
    for (const name of names) {
      const value = labels?.[name] ?? "";
      let next = branch.by.get(value);
      if (next === undefined) {
        next = { by: new Map(), held: null };
        branch.by.set(value, next);
      }
      branch = next;
    }
    branch.held ??= added(labels);
    return branch.held;
  }

  function added(labels: Labels | undefined): Held {
    const held = begin();
    all.push([names.map((name) => `${name}="${escaped(labels?.[name] ?? "")}"`).join(","), held]);
    return held;
  }

  // A metric without labels is 0 from the start.
  if (names.length === 0) at(undefined);
  return { at, all };
}

function escaped(value: string): string {
  return value.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}

function headOf({ name, help }: Described, type: string): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
}

function line(name: string, labels: string, value: number): string {
  return `${name}${labels === "" ? "" : `{${labels}}`} ${value}\n`;
}
