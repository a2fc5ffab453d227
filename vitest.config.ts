import { globSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { defineConfig, type TestUserConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { eventsVariable } from "./scripts/build/steps/events.ts";
import { createStepReporter, earlyFailureReporter } from "./scripts/build/steps/vitestReporter.ts";
import { compileCacheEnvironment } from "./scripts/lib/compileCache.ts";
import { coreFiles, omittedUnitFiles, slowUnitFiles } from "./test/levels/levels.ts";
import { searchFlags } from "./test/simulation/workers/processRunner.ts";
import { patienceMs } from "./test/support/patience.ts";

/** On two cores, Vitest would use only one by default. */
const maxWorkers = Math.max(2, availableParallelism() - 1);
/** Slow unit tests often wait for a chain, a disk or a timer, and leave their core to a further worker meanwhile. */
const waitingWorkers = maxWorkers + 1;

/**
 * A worker holds much code, and runs most of it briefly. By default, a quarter of its time goes to marking that code
 * for the garbage collector and to optimizing it.
 */
const workerFlags = [
  "--initial-old-space-size=512",
  "--min-semi-space-size=16",
  "--single-threaded-gc",
  "--invocation-count-for-turbofan=30000",
];

/** `.ci/run` names a folder for the times of all tests. */
const { TEST_REPORTS: reports, FUZZ_RUNS: fuzzRuns, FUZZ_SEED: fuzzSeed } = process.env;

/** In a step of `npm test`, only failures are printed. */
const reporters = process.env[eventsVariable]
  ? ["minimal", createStepReporter()]
  : ["default", earlyFailureReporter];
// Programs that tests start are not steps.
delete process.env[eventsVariable];

const unitTests = "test/{compose,docs,node,simulator,scripts}/**/*.test.ts";
const unitSetup = ["test/support/seed.ts", "test/support/printToConsole.ts"];
/** The same code gives the same result each time. `.ci/run --all` and the fuzz tests try new inputs. */
const unitEnvironment = { ...compileCacheEnvironment, FUZZ_SEED: fuzzSeed || "1" };
/** A test file with one of these replaces modules or their exports, for which Vite must rewrite the sources. */
const signsOfMocks = [/vi\.(mock|resetModules)\(/, /useDeployBed\(/];
/** A test file with one of these cannot share modules with others either. */
const signsOfOwnModules = [
  // Whatever an earlier file left running would set its timers on the fake clock, and be run for hours of it.
  /advanceTimersByTimeAsync|runAllTimersAsync/,
  // It runs other files' tests once more.
  /^import "\S+\.test\.ts"/m,
  // The handlers of contracts' events, and the services that are off, are known for a whole process.
  /onEvents\(|unprocessed|keepEventsFor|loadServices/,
];
const unitSources = globSync(unitTests).map((path) => ({ path, text: readFileSync(path, "utf8") }));
const mocking = findUnitFiles(signsOfMocks);
const isolated = findUnitFiles([...signsOfMocks, ...signsOfOwnModules]);

function findUnitFiles(signs: readonly RegExp[]): string[] {
  return unitSources
    .filter(({ text }) => signs.some((sign) => sign.test(text)))
    .map(({ path }) => path);
}

/** Node.js runs the sources itself, as it does in a node. Vite's rewriting would slow every call between modules. */
const native = { experimental: { viteModuleRunner: false, nodeLoader: false } };
/** For files that each have a process. They share compiled code, and end their programs if they are interrupted. */
const ownProcess = {
  ...native,
  env: compileCacheEnvironment,
  setupFiles: ["test/support/endChildren.ts"],
};

/** For unit tests. To load all modules anew for each file would take longer than the tests. */
const sharedProcess = {
  ...native,
  isolate: false,
  execArgv: workerFlags,
  env: unitEnvironment,
  setupFiles: [...unitSetup, "test/support/leaveNothing.ts"],
};

const isolatedUnit = {
  // Between the others they would end the workers that those share.
  sequence: { groupOrder: 2 },
  maxWorkers: waitingWorkers,
  execArgv: workerFlags,
  env: unitEnvironment,
  setupFiles: unitSetup,
};

// Commands under test must not find a Compose cluster that a developer runs from this folder.
Object.assign(process.env, { COMPOSE_PROJECT_NAME: "dstack-cluster-none" });
// Their output must not depend on the speed of the machine.
Object.assign(process.env, { DSTACK_CLUSTER_PROGRESS: "off" });

/** Each takes well over a minute, much of it waiting. If one began last, the other workers would idle meanwhile. */
const longFiles =
  /\/(atMostOnce|attacks|auction|chaos|compose|console|earlierSystems|explorer|fault|fixes|frozen|holders|members|package|postgres|privateExamples|projects|publicUrl|recovery|registry|rollback|rollingUpdate|rules|seeds|vault)\.test\.ts$/;
const longestFile = /\/(guides?|containers\/optional\/upgrade)\.test\.ts$/;

/** The container tests that run one at a time, after the others. */
const aloneTests = [
  // Their builds run in containers. Beside nodes on the host they starve, until npm loses its connections.
  "test/containers/image.test.ts",
  "test/containers/serviceImage.test.ts",
  // It runs nodes both in containers and on the host.
  "test/containers/readme.test.ts",
  // Whenever another test creates a network, Docker lifts the isolation of all networks for a moment.
  "test/containers/optional/deployments/isolation.test.ts",
];
/**
 * The container tests whose nodes do not run in containers. Linux may give all containers together the processor share
 * of one such node, so a Compose cluster would starve beside them.
 */
const hostTests = [
  ...globSync("test/containers/{connect,node,optional/work}.test.ts"),
  ...globSync("test/containers/optional/deployments/!(composed|isolation).test.ts"),
];

class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) =>
      [longestFile, longFiles, /./].findIndex((pattern) => pattern.test(moduleId));
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b));
  }
}

function define(name: string, include: string[], testTimeout: number, more: object = {}) {
  return {
    test: {
      name,
      include,
      maxWorkers,
      testTimeout,
      hookTimeout: testTimeout,
      expect: { poll: { timeout: patienceMs } },
      ...more,
    },
  };
}

/** The options in which NAME-extra differs from NAME. */
type Extra = Pick<TestUserConfig, "exclude" | "maxWorkers" | "sequence">;

/** Two projects for one folder: NAME has the files that `.ci/run` runs, and NAME-extra has the others. */
function defineLevels(name: string, testTimeout: number, more: object, extra: Extra = {}) {
  const core = coreFiles.filter((path) => path.startsWith(`test/${name}/`));
  return [
    define(name, core, testTimeout, more),
    define(`${name}-extra`, [`test/${name}/**/*.test.ts`], testTimeout, {
      ...more,
      ...extra,
      exclude: [...core, ...(extra.exclude ?? [])],
    }),
  ];
}

export default defineConfig({
  test: {
    reporters:
      reports === undefined
        ? reporters
        : [...reporters, ["json", { outputFile: `${reports}/${process.pid}.json` }]],
    sequence: { sequencer: LongFirst },
    projects: [
      define("unit", [unitTests], 300_000, {
        ...sharedProcess,
        exclude: [...isolated, ...slowUnitFiles],
      }),
      define("unit-slow", slowUnitFiles, 300_000, {
        ...sharedProcess,
        exclude: [...isolated, ...omittedUnitFiles],
        maxWorkers: waitingWorkers,
        sequence: { groupOrder: 1 },
      }),
      define("unit-mocking", mocking, 300_000, { ...isolatedUnit, exclude: omittedUnitFiles }),
      define("unit-isolated", isolated, 300_000, {
        ...isolatedUnit,
        ...native,
        exclude: [...mocking, ...omittedUnitFiles],
      }),
      define("fuzz", ["test/fuzz/**/*.test.ts"], 600_000 * Number(fuzzRuns || 1), ownProcess),
      // Under `test:rest` it runs beside the clusters, which have the processor first.
      ...defineLevels("simulation", 3_600_000, {
        ...ownProcess,
        execArgv: searchFlags,
        // As many as `processRunner.ts` lets run at a time: the others would only wait, and look slow.
        maxConcurrency: 2,
      }),
      // Four at once are no faster on two cores, and starve leaders until they are replaced. Two leave the simulation
      // its time, and the further files run mostly after it has ended.
      ...defineLevels(
        "cluster",
        300_000,
        { ...ownProcess, maxWorkers: 2 },
        { maxWorkers: 3, sequence: { groupOrder: 5 } },
      ),
      // An engine has networks for a few clusters only.
      ...defineLevels(
        "containers",
        600_000,
        { ...ownProcess, maxWorkers: 3 },
        { exclude: [...aloneTests, ...hostTests] },
      ),
      // Three keep two cores busy. A fourth starves the tests' own processes, which relay their members' traffic.
      define("containers-host", hostTests, 600_000, {
        ...ownProcess,
        maxWorkers: 3,
        sequence: { groupOrder: 3 },
      }),
      define("containers-alone", aloneTests, 600_000, {
        ...ownProcess,
        maxWorkers: 1,
        sequence: { groupOrder: 4 },
      }),
    ],
  },
});
