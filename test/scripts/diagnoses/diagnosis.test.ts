import { expect, test } from "vitest";
import {
  doubtful,
  failure,
  formatDiagnoses,
  healthy,
  unjudged,
} from "../../../scripts/diagnoses/diagnosis.ts";

const passed = healthy("clock", "the newest block is 1 s old");
const warning = doubtful("node1: gas", "for 9 days", "send it ether");
const failed = failure("node2: gas", "for 0 days", "send it ether");

test.each([
  [[passed], /^ok {2}clock .*\n\nAll checks passed\.$/],
  [[passed, warning], /\nwarning {2}node1: gas .*\n\nAll checks passed, 1 with a warning\.$/],
  [
    [passed, unjudged("provider", "no key", "set it")],
    /No check failed, but 1 could not be judged\.$/,
  ],
  [[passed, warning, failed], /\nFAIL +node2: gas .*\n\n1 of 3 checks failed\.$/],
])("the summary counts failures and warnings (%#)", (diagnoses, expected) => {
  expect(formatDiagnoses(diagnoses)).toMatch(expected);
});
