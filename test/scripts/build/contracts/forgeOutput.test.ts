import { expect, test } from "vitest";
import {
  parseFailures,
  withoutPassedTests,
} from "../../../../scripts/build/contracts/forgeOutput.ts";

const failedSuite = `Ran 2 tests for Box.t.sol:BoxTest
[FAIL: 1 != 2] test_Sum() (gas: 279)
Suite result: FAILED. 1 passed; 1 failed; 0 skipped; finished in 1.43s (1.49s CPU time)
`;

test("passed contract tests and suites are left out of a failed run's output", () => {
  const output = `Ran 1 test for Good.t.sol:GoodTest
[PASS] test_A() (gas: 97)
Suite result: ok. 1 passed; 0 failed; 0 skipped; finished in 148.54ms (55.33ms CPU time)

${failedSuite.replace("[FAIL", "[PASS] test_Passes() (gas: 185)\n[FAIL")}`;
  expect(withoutPassedTests(output)).toBe(failedSuite);
});

test("each failed contract test is named once, with its reason and its command", () => {
  const output = `${failedSuite}
Failing tests:
Encountered 1 failing test in Early.t.sol:EarlyTest
[FAIL: no set-up] setUp() (gas: 0)

Encountered 3 failing tests in Box.t.sol:BoxTest
[FAIL: grew]
\t[Sequence] (original: 2, shrunk: 1)
\t\tsender=0xA1 addr=[Box.t.sol:Box]0x56 calldata=add() args=[]
 invariant_Zero() (runs: 0, calls: 0, reverts: 0)
[FAIL: too large; counterexample: args=[65623 [6.562e4]]] testFuzz_Small(uint256) (runs: 0, μ: 0, ~: 0)
[FAIL: 1 != 2] test_Sum() (gas: 279)

Encountered a total of 4 failing tests, 2 tests succeeded
`;
  const failures = parseFailures(output);
  expect(failures.map(({ name, reason }) => [name, reason])).toEqual([
    ["Early.t.sol:EarlyTest > setUp", "no set-up"],
    ["Box.t.sol:BoxTest > invariant_Zero", "grew"],
    ["Box.t.sol:BoxTest > testFuzz_Small", "too large; counterexample: args=[65623 [6.562e4]]"],
    ["Box.t.sol:BoxTest > test_Sum", "1 != 2"],
  ]);
  expect([failures.at(0)?.command, failures.at(-1)?.command]).toEqual([
    "npm run contracts:test -- --match-contract EarlyTest",
    "npm run contracts:test -- --match-contract BoxTest --match-test test_Sum",
  ]);
});
