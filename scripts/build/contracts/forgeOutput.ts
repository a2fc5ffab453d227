/** Reads what `forge test` prints when tests fail. */
import type { Failure } from "../steps/events.ts";

/** Removes the lines about passed tests, of which there are hundreds. */
export function withoutPassedTests(output: string): string {
  return output
    .replaceAll(/^\[PASS\] .*\n/gm, "")
    .replaceAll(/^Ran \d+ tests? for .*\nSuite result: ok\..*\n+/gm, "");
}

/** Parses the list that forge prints last, under "Failing tests:". */
export function parseFailures(output: string): readonly Failure[] {
  const [, ...suites] = output.split(/^Encountered \d+ failing tests? in /m);
  return suites.flatMap((suite) => {
    const [location = ""] = suite.split("\n");
    const contract = location.split(":").at(-1);
    // For a broken invariant, forge prints the call sequence between the reason and the test's name.
    const tests = suite.matchAll(
      /^\[FAIL:? ?(.*?)(?:\]|\]?\n[\s\S]*?^) (\w+)\(.*\) \((?:gas|runs): /gm,
    );
    return [...tests].map(([, reason = "", test = ""]) => {
      // A failed `setUp` or constructor is not a test that forge can select.
      const filter = /^(test|invariant)/.test(test) ? ` --match-test ${test}` : "";
      return {
        name: `${location} > ${test}`,
        reason,
        command: `npm run contracts:test -- --match-contract ${contract}${filter}`,
      };
    });
  });
}
