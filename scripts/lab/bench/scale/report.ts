/** Compares the figures of `bench --scale` with their goals, and formats them for people. */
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
  /** An estimate is scaled from a sample. An unlimited figure lacks the memory limit that its goal is set for. */
  readonly caveat: "estimate" | "unlimited" | null;
};

export type Row = RowDefinition & {
  readonly id: string;
  /** null: not measured. */
  readonly ours: number | null;
  readonly etcd: number | null;
  readonly isEtcdEstimated: boolean;
  /** Ours divided by etcd's. */
  readonly ratio: number | null;
  /** null: there is no goal, or the figures cannot show whether it is met. */
  readonly isMet: boolean | null;
};

export type Failure = { readonly part: Part; readonly reason: string };

export type ScaleFigures = {
  readonly size: number;
  readonly rows: readonly Row[];
  readonly failures: readonly Failure[];
  /** What a reader must know to judge the figures. */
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
      const [our, their] = [findFigure("ours"), findFigure("etcd")];
      const [ours, etcd] = [our?.value ?? null, their?.value ?? null];
      const ratio = ours === null || etcd === null || etcd === 0 ? null : ours / etcd;
      const { goal } = definition;
      const compared = goal?.of === "ratio" ? ratio : ours;
      const canJudge = goal !== null && compared !== null && our?.caveat !== "unlimited";
      const isMet = canJudge ? meets(compared, goal) : null;
      const isEtcdEstimated = their?.caveat === "estimate";
      return { id, ...definition, ours, etcd, isEtcdEstimated, ratio, isMet };
    });
}

function meets(value: number, { is, bound }: Goal): boolean {
  if (is === "below") return value < bound;
  return is === "at most" ? value <= bound : value >= bound;
}

export function formatScale({ size, rows, failures, notes }: ScaleFigures): string {
  const sizes = scaleSizes(size);
  const [head = "", ...lines] = columns([
    ["", "ours", "etcd", "ratio", "goal", ""],
    ...rows.map(toCells),
  ]);
  const table = rows.flatMap(({ part }, at) => {
    const title = rows[at - 1]?.part === part ? [] : [`${part}: ${describePart(part, sizes)}`];
    return [...title, lines[at] ?? ""];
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
  const about = isEtcdEstimated ? "~" : "";
  const verdict = isMet ? "met" : "missed";
  return [
    `  ${label}`,
    cell(ours),
    about + cell(etcd),
    ratio === null ? "-" : `${about}${ratio.toFixed(ratio < 0.2 ? 3 : 2)}×`,
    goal === null ? "" : describeGoal(goal),
    isMet === null ? "" : verdict,
  ];
}

function describeGoal({ of, is, bound }: Goal): string {
  return `${is} ${of === "ratio" ? `${bound}×` : formatNumber(bound)}`;
}
