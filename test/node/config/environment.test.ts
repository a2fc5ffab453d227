/** Compares the declarations of a node's variables with the text that the compose hash covers. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { readConfig, variableNames } from "../../../node/src/config/config.ts";
import { hostSettableVariables } from "../../../node/src/config/hostVariables.ts";

const readRepoFile = (path: string) =>
  readFileSync(join(import.meta.dirname, "../../..", path), "utf8");
const sorted = (names: readonly string[]) => [...names].sort();
const container = parse(readRepoFile("compose/dstack.yaml")).services.node.environment as Readonly<
  Record<string, string>
>;
const isHostSettable = (value: string) => value.includes("$");
const required = {
  RPC_URLS: "https://a",
  CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
  ENDPOINT: "https://b",
  PEER_ENDPOINT: "b:1",
};

test("the measured compose file has every variable, with the node's own defaults", () => {
  expect(sorted(Object.keys(container))).toEqual(sorted(variableNames));
  const literals = Object.entries(container).filter(([, value]) => !isHostSettable(value));
  const own = {
    DATA_DIR: "/data",
    PEER_PORT: "8181",
    WALLET_SECRET: "/keys/wallet",
    TLS: "attested",
    ROOT_PASSWORD: "none",
  };
  expect(readConfig({ ...Object.fromEntries(literals), ...required })).toEqual(
    readConfig({ ...required, ...own }),
  );
});

test("the measured compose file lets the host set exactly the allowed variables", () => {
  const open = Object.keys(container).filter((name) => isHostSettable(container[name] ?? ""));
  expect(open).toEqual(hostSettableVariables);
});
