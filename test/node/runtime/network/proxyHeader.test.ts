import { expect, test } from "vitest";
import { parseProxyHeader } from "../../../../node/src/runtime/network/proxyHeader.ts";

const binary = (hex: string) =>
  Buffer.from(`0d0a0d0a000d0a515549540a${hex.replaceAll(" ", "")}`, "hex");
const line = (text: string) => Buffer.from(`PROXY ${text}\r\n`);
const ipv4Fields = "c0000209 0a000002 d431 1f90";
const ipv6Fields = `20010db8${"00".repeat(11)}01 ${"00".repeat(15)}01 d431 1f90`;

test.each([
  ["version 1, IPv4", line("TCP4 192.0.2.9 10.0.0.2 54321 8080"), "192.0.2.9"],
  ["version 1, IPv6", line("TCP6 2001:0DB8:0::1 ::1 54321 8080"), "2001:db8::1"],
  ["version 1, unknown", line("UNKNOWN"), null],
  ["version 1, the longest line", line("UNKNOWN ".padEnd(99, "f")), null],
  ["version 2, IPv4", binary(`21 11 000c ${ipv4Fields}`), "192.0.2.9"],
  ["version 2, IPv6", binary(`21 21 0024 ${ipv6Fields}`), "2001:db8::1"],
  [
    "version 2, optional fields",
    binary(`21 11 07f0 ${ipv4Fields.padEnd(4_067, "0")}`),
    "192.0.2.9",
  ],
  ["version 2, a proxy's own connection", binary(`20 11 000c ${ipv4Fields}`), null],
  ["version 2, unspecified", binary("21 00 0000"), null],
])("a header is read exactly to its end: %s", (_, header, client) => {
  const parsed = { kind: "header", bytes: header.length, client };
  expect(parseProxyHeader(header)).toEqual(parsed);
  expect(parseProxyHeader(Buffer.concat([header, line("UNKNOWN")]))).toEqual(parsed);
  const prefixes = Array.from(header.keys(), (length) => header.subarray(0, length));
  expect(prefixes.filter((prefix) => parseProxyHeader(prefix).kind !== "incomplete")).toEqual([]);
});

test.each([
  ["the first byte of TLS", Buffer.of(0x16), "does not begin with"],
  ["HTTP/2's preface", Buffer.from("PRI"), "does not begin with"],
  ["a line that is too long", line("UNKNOWN ".padEnd(100, "f")), "no line end within 107"],
  ["a host name", line("TCP4 example.org 10.0.0.2 1 2"), "two addresses"],
  ["an address of the other family", line("TCP4 ::1 ::1 1 2"), "two addresses"],
  ["an address with a zone", line("TCP6 fe80::1%a ::1 1 2"), "two addresses"],
  ["a missing port", line("TCP4 192.0.2.9 10.0.0.2 1"), "two ports"],
  ["a port that is too large", line("TCP4 192.0.2.9 10.0.0.2 1 65536"), "two ports"],
  ["version 3", binary("31 11 000c"), "unknown version"],
  ["an unknown protocol", binary("21 41 0000"), "unknown protocol"],
  ["a length above the limit", binary("21 11 07f1"), "longer than 2048"],
  ["truncated addresses", binary(`21 21 000c ${ipv4Fields}`), "too short"],
])("an invalid header is refused without waiting for more bytes: %s", (_, bytes, reason) => {
  expect(parseProxyHeader(bytes)).toEqual({
    kind: "invalid",
    reason: expect.stringContaining(reason),
  });
});
