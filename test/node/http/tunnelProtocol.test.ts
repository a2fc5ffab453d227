/** `connect` and the members are upgraded separately, so these names must never change. */
import { expect, test } from "vitest";
import {
  formatTunnelProtocol,
  parseTunnelProtocol,
} from "../../../node/src/http/tunnelProtocol.ts";

test.each([
  ["dstack-cluster/1;h2;2379", "h2", 2379, false],
  ["dstack-cluster/1;h2;2379;namespace", "h2", 2379, true],
  ["dstack-cluster/1;http/1.1;1", "http/1.1", 1, false],
  ["dstack-cluster/1;http/1.1;65535;namespace", "http/1.1", 65_535, true],
] as const)("version 1 writes and reads %s", (name, protocol, port, hasNamespace) => {
  expect(formatTunnelProtocol({ protocol, port, hasNamespace })).toBe(name);
  expect(parseTunnelProtocol(name)).toEqual({ protocol, port, hasNamespace });
});

// A member that selected a later release's name would claim a feature that it lacks.
test.each([
  "h2",
  "http/1.1",
  "dstack-cluster/2;h2;2379",
  "dstack-cluster/1;h3;2379",
  "dstack-cluster/1;h2",
  "dstack-cluster/1;h2;2379;other",
  "dstack-cluster/1;h2;2379;namespace;other",
])("%s is not a name of version 1", (name) => {
  expect(parseTunnelProtocol(name)).toBeNull();
});
