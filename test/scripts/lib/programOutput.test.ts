import { expect, onTestFinished, test, vi } from "vitest";
import { toPlainText } from "../../../scripts/lib/programOutput.ts";
import { humanStream, printLine } from "../../../scripts/lib/terminal.ts";

function print(text: string): unknown {
  const write = vi.spyOn(humanStream(), "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  printLine(text);
  return write.mock.lastCall?.[0];
}

test.each([
  ["keeps tabs", "a\tb", "a\tb"],
  ["loses colours", "\u001b[1;32mok\u001b[0m \u001b[Kdone", "ok done"],
  ["may end its lines as Windows does", "a\r\n\r\nb\r", "a\n\nb"],
  ["cannot overwrite a line", "\r10 %\r20 %", "10 %\n20 %"],
  ["cannot move the cursor", "\u001b[2Aa\b", "\\u001b[2Aa\\u0008"],
  ["cannot set the window's title", "\u001b]0;a\u0007", "\\u001b]0;a\\u0007"],
])("a program's output %s", (_rule, output, printed) => {
  expect(print(toPlainText(output))).toBe(`${printed}\n`);
});
