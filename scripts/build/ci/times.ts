/** How long the steps of a whole check took, and its slowest tests. */
import { relative } from "node:path";

export type Step = {
  readonly status: number;
  readonly seconds: number;
  /** Processor time on all cores, of the processes that the step has waited for. */
  readonly coreSeconds: number;
  readonly command: string;
};

/** The part of Vitest's report in JSON that is read here. */
type Report = {
  readonly testResults: readonly {
    readonly name: string;
    readonly assertionResults: readonly { readonly fullName: string; readonly duration?: number }[];
  }[];
};

/** @param lines each with exit status; real, user and system seconds; and the command */
export function parseSteps(lines: string): readonly Step[] {
  return lines
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [status, seconds, user, system, ...command] = line.split(" ");
      return {
        status: Number(status),
        seconds: Number(seconds),
        coreSeconds: Number(user) + Number(system),
        command: command.join(" "),
      };
    });
}

export function describeSteps(steps: readonly Step[]): string {
  const total = {
    seconds: sum(steps.map(({ seconds }) => seconds)),
    coreSeconds: sum(steps.map(({ coreSeconds }) => coreSeconds)),
    command: "together",
  };
  const rows = [...steps, total].map(
    ({ seconds, coreSeconds, command }) =>
      `${formatSeconds(seconds)}${formatSeconds(coreSeconds)}  ${command}`,
  );
  return ["     time    cores", ...rows].join("\n");
}

/** @param reports Vitest's reports, as JSON text */
export function slowestTests(reports: readonly string[], count: number): readonly string[] {
  return reports
    .flatMap((report) => (JSON.parse(report) as Report).testResults)
    .flatMap(({ name, assertionResults }) =>
      assertionResults.map(({ fullName, duration = 0 }) => ({
        seconds: duration / 1000,
        title: `${relative(process.cwd(), name)}: ${fullName.trim()}`,
      })),
    )
    .sort((a, b) => b.seconds - a.seconds)
    .slice(0, count)
    .map(({ seconds, title }) => `${formatSeconds(seconds)}  ${title}`);
}

function formatSeconds(seconds: number): string {
  return `${seconds.toFixed(0)} s`.padStart(9);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
