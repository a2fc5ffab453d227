/** Compares the figures of `bench --scale` with their goals, and formats them as a table. */
import { columns } from "../../../lib/columns.ts";
import { type Part, scaleSizes } from "./plan.ts";
import {
  defineRows,
  describePart,
  formatNumber,
  type Goal,
  type RowDefinition,
  type RowId,
} from "./rows.ts";

export type Side = "ours" | "etcd";

export type Figure = {
  readonly row: RowId;
  readonly side: Side;
  readonly value: number;
  /**
   * `estimate`: the figure is extrapolated from a sample. `unlimited`: it was measured without the memory limit that
   * its goal assumes.
   */
  readonly caveat: "estimate" | "unlimited" | null;
};

export type Row = RowDefinition & {
  readonly id: string;
  /** null: not measured. */
  readonly ours: number | null;
  readonly etcd: number | null;
  readonly isEtcdEstimated: boolean;
  /** The dstack-cluster figure divided by the etcd figure. */
  readonly ratio: number | null;
  /** null: there is no goal, or the figures cannot show whether it is met. */
  readonly isMet: boolean | null;
};

export type Failure = { readonly part: Part; readonly reason: string };

export type ScaleFigures = {
  readonly size: number;
  readonly rows: readonly Row[];
  readonly failures: readonly Failure[];
  /** Caveats that a reader needs in order to judge the figures. */
  readonly notes: readonly string[];
};

/** @returns all rows of the part, also those without figures */
export function compareFigures(
  part: Part,
  size: number,
  figures: readonly Figure[],
): readonly Row[] {
  const definitions = Object.entries(defineRows(scaleSizes(size)));
  return definitions
    .filter(([, definition]) => definition.part === part)
    .map(([id, definition]) => {
      const findFigure = (side: Side) =>
        figures.find((each) => each.row === id && each.side === side);
      const [ourFigure, etcdFigure] = [findFigure("ours"), findFigure("etcd")];
      const [ours, etcd] = [ourFigure?.value ?? null, etcdFigure?.value ?? null];
      const ratio = ours === null || etcd === null || etcd === 0 ? null : ours / etcd;
      const { goal } = definition;
      const compared = goal?.of === "ratio" ? ratio : ours;
      const canJudge = goal !== null && compared !== null && ourFigure?.caveat !== "unlimited";
      const isMet = canJudge ? meetsGoal(compared, goal) : null;
      const isEtcdEstimated = etcdFigure?.caveat === "estimate";
      return { id, ...definition, ours, etcd, isEtcdEstimated, ratio, isMet };
    });
}

function meetsGoal(value: number, { is, bound }: Goal): boolean {
  if (is === "below") return value < bound;
  return is === "at most" ? value <= bound : value >= bound;
}

export function formatScale({ size, rows, failures, notes }: ScaleFigures): string {
  const sizes = scaleSizes(size);
  const [head = "", ...lines] = columns([
    ["", "ours", "etcd", "ratio", "goal", ""],
    ...rows.map(toCells),
  ]);
  const table = rows.flatMap(({ part }, index) => {
    const title = rows[index - 1]?.part === part ? [] : [`${part}: ${describePart(part, sizes)}`];
    return [...title, lines[index] ?? ""];
  });
  const hasEstimate = rows.some((row) => row.isEtcdEstimated);
  return [
    head,
    ...table,
    ...(hasEstimate ? ["~ is an estimate, scaled from evenly spread pages."] : []),
    ...notes,
    ...failures.map(({ part, reason }) => `${part} failed: ${reason}`),
  ].join("\n");
}

function toCells({
  label,
  digits,
  goal,
  ours,
  etcd,
  isEtcdEstimated,
  ratio,
  isMet,
}: Row): readonly string[] {
  const cell = (value: number | null) => (value === null ? "-" : formatNumber(value, digits));
  const estimateMark = isEtcdEstimated ? "~" : "";
  const verdict = isMet ? "met" : "missed";
  return [
    `  ${label}`,
    cell(ours),
    estimateMark + cell(etcd),
    ratio === null ? "-" : `${estimateMark}${ratio.toFixed(ratio < 0.2 ? 3 : 2)}×`,
    goal === null ? "" : describeGoal(goal),
    isMet === null ? "" : verdict,
  ];
}

function describeGoal({ of, is, bound }: Goal): string {
  return `${is} ${of === "ratio" ? `${bound}×` : formatNumber(bound)}`;
}
