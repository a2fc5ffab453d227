/** Lists on the command line, and options that are given several times. */
import { expect, onTestFinished, test, vi } from "vitest";
import { parseConnectOptions } from "../../../scripts/connect/cli.ts";
import { parseDeployOptions } from "../../../scripts/deploy/cli.ts";
import { parseAppOptions } from "../../../scripts/local/app/cli.ts";

const [a, b] = ["https://a.example/x", "https://b.example/y"];

function captureWarnings(parse: () => unknown): string {
  const write = vi.spyOn(process.stderr, "write").mockClear().mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  parse();
  return write.mock.calls.map(([text]) => text).join("");
}

test.each([`${a},${b}`, `${a}, ${b},`])("%s is two URLs", (list) => {
  expect(parseConnectOptions(["--rpc", list, "--cluster", list])).toMatchObject({
    rpc: [a, b],
    cluster: [a, b],
  });
  expect(() => parseConnectOptions(["--url", list])).toThrow("one URL, not a list");
  expect(() => parseDeployOptions(["--rpc", list])).toThrow("expected --rpc");
});

test.each([
  ["--rpc", `${a} ${b}`],
  ["--rpc", `${a};${b}`],
  ["--cluster", JSON.stringify([a, b])],
  ["--tcb-policy", "UpToDate;OutOfDate"],
  ["--tcb-policy", "“UpToDate”"],
])("%s refuses %s, and asks for commas", (option, list) => {
  expect(() => parseConnectOptions([option, list])).toThrow("only commas between the entries");
});

test("a repeated list is joined, without its default", () => {
  const args = ["--tcb-policy", "OutOfDate", "--tcb-policy", "UpToDate"];
  expect(parseConnectOptions(args).tcbPolicy).toEqual(["OutOfDate", "UpToDate"]);
  expect(captureWarnings(() => parseConnectOptions(args))).toBe("");
});

test("no value of a repeated option is dropped silently", () => {
  expect(captureWarnings(() => parseDeployOptions(["--rpc", a, "--rpc", b]))).toContain(
    "--rpc is given several times",
  );
  expect(() => parseDeployOptions(["--with", "a.yaml", "--with", "b.yaml"])).toThrow("only once");
});

test("a role is no list, and a near miss of private gets a warning", () => {
  expect(() => parseAppOptions(["bot", "--role", "shop,private"])).toThrow("not a list");
  expect(captureWarnings(() => parseAppOptions(["bot", "--role", "Private"]))).toContain(
    "did you mean private?",
  );
  expect(
    captureWarnings(() => parseAppOptions(["bot", "--role", "private", "--role", "shop"])),
  ).toBe("");
});

test("a list in a node's variable keeps its blanks, because the compose hash depends on them", () => {
  const { values } = parseDeployOptions(["--rpc", a, `RPC_URLS=${a}, ${b}`]);
  expect(values).toEqual({ RPC_URLS: `${a}, ${b}` });
});
