/** `completion`: generates a shell completion script from the command definitions. */
import { Argument, type Command } from "commander";
import { type Commands, exitCodes, newCommand, type Result } from "../lib/command.ts";

export function command(): Command {
  return newCommand({
    name: "completion",
    description: "Prints a shell completion script for commands and options.",
    examples: [
      ["completion bash > ~/.dstack-cluster.bash", "then source it in ~/.bashrc"],
      ["completion zsh > ~/.dstack-cluster.zsh", "then source it in ~/.zshrc"],
    ],
    notes:
      "It completes `dstack-cluster`. If you use npx, alias that name to `npx dstack-cluster`.",
  }).addArgument(new Argument("<shell>").choices(["bash", "zsh"]));
}

export async function main(args: readonly string[], commands: Commands): Promise<Result> {
  const [shell] = command().parse(args, { from: "user" }).args;
  const rows = [...commands].map(async ([name, { options }]) => {
    return [name, listWords((await options()).command())] as const;
  });
  const script = renderScript(await Promise.all(rows), shell === "zsh");
  return { exitCode: exitCodes.success, document: { shell, script }, text: script };
}

/** The command's subcommands, choices for arguments, and options. */
function listWords(command: Command): readonly string[] {
  const subcommandWords = command.commands.flatMap((each) => [each.name(), ...listWords(each)]);
  const choices = command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices);
  const options = command.options.filter(({ hidden }) => !hidden).map(({ long }) => long ?? "");
  return [...new Set([...subcommandWords, ...choices, ...options, "--help"])];
}

function renderScript(
  rows: readonly (readonly [string, readonly string[]])[],
  isZsh: boolean,
): string {
  const names = rows.map(([name]) => name).join(" ");
  const choices = rows.map(([name, words]) => `    ${name}) words="${words.join(" ")}" ;;`);
  return `${isZsh ? "autoload -U +X bashcompinit && bashcompinit\n" : ""}_dstack_cluster() {
  local words="${names}"
  [ "$COMP_CWORD" -eq 1 ] || case "\${COMP_WORDS[1]}" in
${choices.join("\n")}
  esac
  COMPREPLY=($(compgen -W "$words" -- "$2"))
}
complete -o default -F _dstack_cluster dstack-cluster`;
}
