import { test } from "vitest";
import { expectComposeSearch } from "./selectCluster.ts";

const workload = `${"11".repeat(20)}/${"22".repeat(32)}`;

test.each([
  ["status", []],
  ["fault", ["heal"]],
  ["verify", []],
  ["connect", []],
  ["admission", []],
  ["login", []],
  ["receipt", [import.meta.filename]],
  ["store", ["save", "-"]],
  ["effects", []],
  ["doctor", []],
  ["workload", [workload, "--remove"]],
  ["permit-cold-start", ["node3"]],
  ["guardian", []],
  ["rotate-app-key", []],
])("%s looks for the project that --compose names", expectComposeSearch);
