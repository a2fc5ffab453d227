import { Option } from "commander";
import { expect, test } from "vitest";
import { newCommand } from "../../../scripts/lib/command.ts";
import { groupOptions } from "../../../scripts/lib/optionGroups.ts";

function createCommand() {
  return newCommand({ name: "brew", description: "Brews.", examples: [] })
    .option("--sugar")
    .option("--quiet")
    .option("--milk")
    .option("--tea");
}

function outline(help: string): string | undefined {
  return help.match(/^.*:$|--\w+/gm)?.join(" ");
}

test("the help lists the groups in their order, and all other options last", () => {
  const groups = { Drink: ["--tea"], Extras: ["--milk", "--sugar"] };
  expect(outline(groupOptions(createCommand(), groups).helpInformation())).toBe(
    "Drink: --tea Extras: --milk --sugar Other options: --quiet --json --help",
  );
});

test("a command without groups lists its own options before the common ones", () => {
  expect(outline(createCommand().helpInformation())).toBe(
    "Options: --sugar --quiet --milk --tea --json --help",
  );
});

test("the groups of a subcommand do not change its parent's help", () => {
  const parent = createCommand();
  const child = groupOptions(parent.command("pour").option("--cup"), { Vessel: ["--cup"] });
  expect(outline(child.helpInformation())).toBe("Vessel: --cup Other options: --help");
  expect(parent.helpInformation()).not.toContain("Other options");
});

test("a group cannot name an option that the command lacks", () => {
  expect(() => groupOptions(createCommand(), { Drink: ["--coffee"] })).toThrow(
    '"Drink" lists --coffee, which is not an option of dstack-cluster brew',
  );
});

test("the help shows real defaults, and what an option means without its value", () => {
  const help = newCommand({ name: "brew", description: "Brews.", examples: [] })
    .option("--cups <count>", "how many", "2")
    .option("--milk", "add milk", false)
    .addOption(new Option("--stir [times]", "stir it").preset("5").default(null))
    .helpInformation();
  expect(help).toContain('how many (default: "2")\n');
  expect(help).toContain("add milk\n");
  expect(help).toContain("stir it (without a value: 5)\n");
});
