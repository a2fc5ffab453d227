import { expect, test } from "vitest";
import type { Engine } from "../../../../../node/src/optional/deployments/member/engine.ts";
import {
  createPortFinder,
  parseListeningPorts,
} from "../../../../../node/src/optional/deployments/project/listeningPorts.ts";

const header = "  sl  local_address rem_address   st tx_queue rx_queue";
const toTable = (...rows: readonly (readonly [address: string, state: string])[]) =>
  [header, ...rows.map(([address, state]) => `   0: ${address} 00000000:0000 ${state} 0:0`)].join(
    "\n",
  );

test("only ports that listen outside the loopback interface count", () => {
  const table = toTable(
    ["00000000:1F90", "0A"],
    ["020012AC:0050", "0A"],
    [`${"0".repeat(32)}:1F90`, "0A"],
    [`${"0".repeat(32)}:01BB`, "0A"],
    ["020012AC:9C40", "01"],
    ["0B00007F:8001", "0A"],
    [`${"0".repeat(24)}01000000:8002`, "0A"],
    [`${"0".repeat(16)}FFFF00000100007F:8003`, "0A"],
  );
  expect(parseListeningPorts(table)).toEqual([80, 443, 8_080]);
  expect(parseListeningPorts(header)).toEqual([]);
});

test("declared ports count until the table has been read, and a failed read keeps the last ports", async () => {
  const noCat = 'exec: "cat": executable file not found in $PATH';
  const outputs = [noCat, toTable(["00000000:0050", "0A"]), noCat];
  const engine = {
    json: async () => ({ Id: "1" }),
    async bytes() {
      const text = Buffer.from(outputs.shift() ?? "");
      const frame = Buffer.from([1, 0, 0, 0, 0, 0, 0, text.length]);
      return Buffer.concat([frame, text]);
    },
  } as unknown as Engine;
  const reports: (readonly number[])[] = [];
  const finder = createPortFinder({ engine, container: "1" }, [6_379, 6_379], (ports) =>
    reports.push(ports),
  );
  while (outputs.length > 0) await finder.refresh();
  expect(reports).toEqual([[6_379], [80], [80]]);
});
