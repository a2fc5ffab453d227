/**
 * Counters, gauges and histograms, in the text format of Prometheus.
 *
 * No library is used, because each call of etcd's API updates five metrics, and the usual library takes 1 to 4 µs for
 * each update with labels.
 *
 * @see https://prometheus.io/docs/instrumenting/exposition_formats/
 */
type Labels = Readonly<Record<string, string>>;

type MetricDescriptor = {
  readonly name: string;
  readonly help: string;
  readonly labels?: readonly string[];
};

export type Counter = { add(by: number, labels?: Labels): void; text(): string };
export type Histogram = { observe(value: number, labels?: Labels): void; text(): string };
export type Gauge = { text(): string };
/** null if there is no value at present. A gauge with labels lists the series that it has now. */
export type GaugeReading =
  number | null | readonly { readonly labels: Labels; readonly value: number }[];

/** @param type a gauge may also decrease */
export function createCounter(descriptor: MetricDescriptor, type: "gauge" | "counter"): Counter {
  const series = createSeries(descriptor, () => ({ value: 0 }));
  return {
    add(by, labels) {
      series.get(labels).value += by;
    },
    text() {
      const { name } = descriptor;
      const lines = series.all.map(([labels, { value }]) => formatSample(name, labels, value));
      return formatHeader(descriptor, type) + lines.join("");
    },
  };
}

export function createGauge(
  descriptor: MetricDescriptor,
  type: "gauge" | "counter",
  read: () => GaugeReading,
): Gauge {
  const { name, labels: names = [] } = descriptor;
  return {
    text() {
      const reading = read() ?? [];
      const samples = typeof reading === "number" ? [{ labels: {}, value: reading }] : reading;
      const lines = samples.map(({ labels, value }) =>
        formatSample(name, formatLabels(names, labels), value),
      );
      return formatHeader(descriptor, type) + lines.join("");
    },
  };
}

/** @param buckets the upper bounds, in order */
export function createHistogram(
  descriptor: MetricDescriptor,
  buckets: readonly number[],
): Histogram {
  const { name } = descriptor;
  const bounds = [...buckets, Number.POSITIVE_INFINITY];
  const series = createSeries(descriptor, () => ({ counts: bounds.map(() => 0), sum: 0 }));

  function formatLines(labels: string, { counts, sum }: { counts: number[]; sum: number }): string {
    const labelPrefix = labels === "" ? "" : `${labels},`;
    let total = 0;
    const lines = bounds.map((bound, bucket) => {
      total += counts[bucket] ?? 0;
      const printed = Number.isFinite(bound) ? bound : "+Inf";
      return formatSample(`${name}_bucket`, `${labelPrefix}le="${printed}"`, total);
    });
    return (
      lines.join("") +
      formatSample(`${name}_sum`, labels, sum) +
      formatSample(`${name}_count`, labels, total)
    );
  }

  return {
    observe(value, labels) {
      const distribution = series.get(labels);
      let bucket = 0;
      while (value > (bounds[bucket] ?? 0)) bucket += 1;
      distribution.counts[bucket] = (distribution.counts[bucket] ?? 0) + 1;
      distribution.sum += value;
    },
    text: () =>
      formatHeader(descriptor, "histogram") +
      series.all.map((labelledValue) => formatLines(...labelledValue)).join(""),
  };
}

/**
 * A tree with one level per label: `children` maps a label value to a child, and `value` is the metric's value. Joining the
 * label values into one key would take more than twice as long.
 */
type LabelNode<Value> = { readonly children: Map<string, LabelNode<Value>>; value: Value | null };

/** The values of a metric for each set of labels. */
function createSeries<Value>({ labels: names = [] }: MetricDescriptor, createValue: () => Value) {
  const all: (readonly [labels: string, value: Value])[] = [];
  const root: LabelNode<Value> = { children: new Map(), value: null };
  /** Caches the last lookup, because frequent callers pass the same labels object repeatedly. */
  let lastLookup: { readonly labels: Labels | undefined; readonly value: Value } | null = null;

  function get(labels: Labels | undefined): Value {
    if (lastLookup === null || lastLookup.labels !== labels)
      lastLookup = { labels, value: find(labels) };
    return lastLookup.value;
  }

  function find(labels: Labels | undefined): Value {
    let branch = root;
    for (const name of names) {
      const value = labels?.[name] ?? "";
      let next = branch.children.get(value);
      if (next === undefined) {
        next = { children: new Map(), value: null };
        branch.children.set(value, next);
      }
      branch = next;
    }
    branch.value ??= addSeries(labels);
    return branch.value;
  }

  function addSeries(labels: Labels | undefined): Value {
    const seriesValue = createValue();
    all.push([formatLabels(names, labels), seriesValue]);
    return seriesValue;
  }

  // A metric without labels is 0 from the start.
  if (names.length === 0) get(undefined);
  return { get, all };
}

function formatLabels(names: readonly string[], labels: Labels | undefined): string {
  return names.map((name) => `${name}="${escapeLabel(labels?.[name] ?? "")}"`).join(",");
}

function escapeLabel(value: string): string {
  return escapeText(value).replaceAll('"', '\\"');
}

function escapeText(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}

function formatHeader({ name, help }: MetricDescriptor, type: string): string {
  return `# HELP ${name} ${escapeText(help)}\n# TYPE ${name} ${type}\n`;
}

function formatSample(name: string, labels: string, value: number): string {
  return `${name}${labels === "" ? "" : `{${labels}}`} ${value}\n`;
}
