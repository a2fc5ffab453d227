/** Reports how long each step of a CI run took, and which tests were slowest. */
import type { TestResult } from "./reports.ts";

export type Step = {
  readonly status: number;
  readonly seconds: number;
  /** CPU time, summed over all cores, of the child processes that the step waited for. */
  readonly coreSeconds: number;
  readonly command: string;
};

/** @param lines one line per step, with the exit status, the real, user and system seconds, and the command */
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

/** @param runSeconds the time of the whole run, in which steps may overlap */
export function describeSteps(steps: readonly Step[], runSeconds: number): string {
  const total = {
    seconds: runSeconds,
    coreSeconds: sum(steps.map(({ coreSeconds }) => coreSeconds)),
    command: "together",
  };
  const rows = [...steps, total].map(
    ({ seconds, coreSeconds, command }) =>
      `${formatSeconds(seconds)}${formatSeconds(coreSeconds)}  ${command}`,
  );
  return ["     time    cores", ...rows].join("\n");
}

export function slowestTests(results: readonly TestResult[], count: number): readonly string[] {
  return results
    .toSorted((a, b) => b.seconds - a.seconds)
    .slice(0, count)
    .map(({ seconds, file, title }) => `${formatSeconds(seconds)}  ${file}: ${title}`);
}

function formatSeconds(seconds: number): string {
  return `${seconds.toFixed(0)} s`.padStart(9);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
