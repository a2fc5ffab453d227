/** Addresses with placeholders, which a node fills in once it knows its own identity. */
import { expect, test } from "vitest";
import { readConfig } from "../../../node/src/config/config.ts";
import { fillPlaceholders, hostPattern } from "../../../node/src/config/placeholders.ts";

const ids = { instanceId: "ab".repeat(20), appId: "cd".repeat(20) };
const gatewayEnvironment = {
  RPC_URLS: "https://a",
  CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
  GATEWAY_DOMAIN: "gw-1.example",
  ENDPOINT: "https://{instanceId}-8080s.{gatewayDomain}/",
  PEER_ENDPOINT: "{appId}-{instanceId}.{gatewayDomain}:443",
};

function configProblems(environment: Readonly<Record<string, string>>): readonly string[] {
  const read = readConfig({ ...gatewayEnvironment, ...environment });
  return read.ok ? [] : read.problems;
}

test("placeholders in a node's addresses are filled with its ids and its gateway's domain", () => {
  const read = readConfig(gatewayEnvironment);
  const { endpoint, peerEndpoint } = read.ok ? read.config : expect.unreachable();
  expect(fillPlaceholders(endpoint, ids)).toBe(`https://${ids.instanceId}-8080s.gw-1.example`);
  expect(fillPlaceholders(peerEndpoint, ids)).toBe(
    `${ids.appId}-${ids.instanceId}.gw-1.example:443`,
  );
});

test("an unknown placeholder is reported together with the valid ones", () => {
  const known = "expected {instanceId} or {appId} or {gatewayDomain}";
  expect(configProblems({ ENDPOINT: "https://{instanceid}.{gatewayDomain}" })).toEqual([
    `ENDPOINT: has {instanceid}, which is not a known placeholder; ${known}`,
  ]);
  expect(configProblems({ PEER_ENDPOINT: "{}:443" })).toEqual([
    `PEER_ENDPOINT: has {}, which is not a known placeholder; ${known}`,
  ]);
  expect(configProblems({ GATEWAY_DOMAIN: "", PEER_ENDPOINT: "a:1" })).toEqual([
    "GATEWAY_DOMAIN: not set; expected a domain, as ENDPOINT has {gatewayDomain}",
  ]);
  expect(configProblems({ GATEWAY_DOMAIN: "https://gw.example" })).toEqual([
    expect.stringMatching(/^GATEWAY_DOMAIN: expected a domain name .*, got "https/),
  ]);
});

test("an address that will be too long for the contract once its ids are filled in is refused", () => {
  const endpoint = (letters: number) => `https://{instanceId}.${"a".repeat(letters)}`;
  expect(configProblems({ ENDPOINT: endpoint(256 - 49) })).toEqual([]);
  expect(configProblems({ ENDPOINT: endpoint(256 - 48) })).toEqual([
    expect.stringMatching(/^ENDPOINT: expected an http URL/),
  ]);
});

test("a certificate created before the ids are known uses a matching wildcard host", () => {
  expect(hostPattern("https://{instanceId}-8080s.gw.example")).toBe("*.gw.example");
  expect(hostPattern("https://a.{appId}.b.{instanceId}.gw.example:1")).toBe("*.gw.example");
  expect(hostPattern("https://node.example")).toBe("node.example");
});
