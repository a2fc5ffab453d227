/** Reports Vitest's progress and failures while it runs. Vitest's own reporter prints the details. */
import { stripVTControlCharacters } from "node:util";
import type { Reporter, TestCase, TestModule } from "vitest/node";
import { shellWord } from "../../lib/shellWord.ts";
import { formatEvent, type StepEvent } from "./events.ts";

type ReportedError = { readonly message: string; readonly VITEST_TEST_PATH?: unknown };

/** Reports to `together.ts`. */
export function createStepReporter(): Reporter {
  let testsDone = 0;
  return {
    onTestCaseResult(test: TestCase): void {
      testsDone += 1;
      emit({ kind: "progress", testsDone });
      const { state, errors } = test.result();
      const file = test.module.relativeModuleId;
      if (state === "failed") emitFailure(`${file} > ${test.fullName}`, errors[0], file);
    },
    /** Reports a file that cannot be loaded or whose hooks fail, since no single test fails in that case. */
    onTestModuleEnd(module: TestModule): void {
      const file = module.relativeModuleId;
      const suites = [module, ...module.children.allSuites()];
      const [error] = suites.flatMap((suite) => suite.errors());
      if (error !== undefined) emitFailure(file, error, file);
    },
    onTestRunEnd(modules: readonly TestModule[], unhandled: readonly ReportedError[]): void {
      for (const error of unhandled) {
        const source = modules.find(({ moduleId }) => moduleId === error.VITEST_TEST_PATH);
        if (source === undefined) continue;
        const file = source.relativeModuleId;
        emitFailure(`${file}: unhandled error`, error, file);
      }
      for (const module of modules) {
        if (!["queued", "pending"].includes(module.state())) continue;
        const file = module.relativeModuleId;
        emitFailure(
          `${file}: did not finish`,
          { message: "its process ended before its tests did" },
          file,
        );
      }
    },
  };
}

/** Prints why a test has failed at once. Vitest does so only at its end, which may be an hour later. */
export const earlyFailureReporter: Reporter = {
  onTestCaseResult(test: TestCase): void {
    const { state, errors } = test.result();
    if (state !== "failed") return;
    console.log(` FAIL  ${test.module.relativeModuleId} > ${test.fullName}`);
    for (const { message, stack = message, diff = "" } of errors) console.log(`${stack}\n${diff}`);
  },
};

/** The rerun command runs the whole file, because many tests depend on the tests before them. */
function emitFailure(name: string, error: ReportedError | undefined, file: string): void {
  const { FUZZ_SEED: seed } = process.env;
  const [reason = ""] = stripVTControlCharacters(error?.message ?? "no error message").split("\n");
  const command = `${seed ? `FUZZ_SEED=${seed} ` : ""}npx vitest run ${shellWord(file)}`;
  emit({ kind: "failure", failure: { name, reason, command } });
}

function emit(event: StepEvent): void {
  console.log(formatEvent(event));
}
