/** Keeps a rehearsal on one screen. It shows the steps and all warnings, and the rest of the output goes to a log. */
import { appendFileSync } from "node:fs";
import { formatEther } from "../../../deploy/transactions/report.ts";
import type { Result } from "../../../lib/command.ts";
import { divertOutput, printError, printLine } from "../../../lib/terminal.ts";

export type QuietOutput = {
  /** After a failure, this prints what the last step has logged, because errors refer to it. */
  end(hasFailed: boolean): void;
};

type Deployed = {
  readonly monthlyCvmDollars: number | null;
  readonly plan: { readonly transactions: readonly { readonly costWeiMax: bigint }[] };
  readonly verification: { readonly summary: string };
};

/** By the titles of the phases of a first deployment. */
const steps = new Map([
  ["Plan", "Starting the simulated machines, and planning"],
  ["Contract", "Deploying the contract"],
  ["CVMs", "Booting the members"],
  ["Admission", "Admitting the members"],
  ["Verification", "Verifying the cluster"],
]);

export function startQuietOutput(logFile: string): QuietOutput {
  let hidden: string[] = [];
  function onPhase(title: string): void {
    if (!steps.has(title)) return;
    hidden = [];
    printError(`[${[...steps.keys()].indexOf(title) + 1}/${steps.size}] ${steps.get(title)}`);
  }
  printError(`The full output is in ${logFile}.`);
  divertOutput({
    onPhase,
    log(text, isShown) {
      appendFileSync(logFile, `${text}\n`);
      if (!isShown) hidden.push(text);
    },
  });
  onPhase("Plan");
  return {
    end(hasFailed) {
      divertOutput(null);
      for (const text of hidden.splice(0)) if (hasFailed) printLine(text);
    },
  };
}

/** The verdict and the total price of a deployment that has succeeded. */
export function summarizeDeployment({ document }: Result): string {
  const { verification, plan, monthlyCvmDollars } = document as Deployed;
  const cvms =
    monthlyCvmDollars === null ? "" : `$${monthlyCvmDollars.toFixed(2)} a month plus disks, and `;
  const wei = plan.transactions.reduce((sum, { costWeiMax }) => sum + costWeiMax, 0n);
  return `${verification.summary}\nSimulated price: ${cvms}up to ${formatEther(wei)}.`;
}
