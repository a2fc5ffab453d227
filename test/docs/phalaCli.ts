/**
 * What Phala Cloud's command line accepts, as far as this project prints it. Before you add an entry, look it up there.
 *
 * The program itself is not the oracle, because it needs its cloud before it checks most of these rules.
 *
 * @see Phala-Network/phala-cloud, cli/src/commands: deploy at 0013b054 and 2874b66a, port-policy at 2874b66a, api at
 * 1e0445e2, instances at 67046a18, and cvms/attestation at 532d6d62. The others are those of `phala` 1.1.18 on npm.
 */

type Command = {
  /** The most arguments that it takes. */
  readonly argumentsMax: number;
  /** Each is followed by `=` if it takes a value. */
  readonly options: string;
};

const globalOptions = "--help --version --json --cvm-id=";
const commands: Readonly<Record<string, Command>> = {
  "": { argumentsMax: 0, options: "" },
  api: { argumentsMax: 1, options: "-X= -d=" },
  "cvms get": { argumentsMax: 1, options: "" },
  "cvms restart": { argumentsMax: 1, options: "" },
  "cvms start": { argumentsMax: 1, options: "" },
  // `cvms attestation` is left out: it asks by the app id, which all members share, and so may show another member.
  deploy: {
    argumentsMax: 0,
    options: `--name= --compose= -c= -e= --instance-type= --disk-size= --image= --region= --node= --kms= --kms-contract=
      --custom-app-id= --private-key= --rpc-url= --wait --prepare-only --commit --token= --secure-time --no-dev-os
      --no-pre-launch-script --public-logs --no-public-logs --no-public-sysinfo`,
  },
  "envs update": { argumentsMax: 1, options: "-e=" },
  "instances add": { argumentsMax: 0, options: "" },
  logs: { argumentsMax: 1, options: "--stderr" },
  "port-policy": { argumentsMax: 0, options: "" },
  "port-policy allow": { argumentsMax: Number.POSITIVE_INFINITY, options: "" },
};
const createOnlyOptions = "--name --region --node --custom-app-id --kms --kms-contract".split(" ");
const kmsNames = ["phala", "ethereum", "eth", "base"];
const cvmName = /^[a-z][a-z0-9-]{4,62}$/i;
const placeholder = /^(?:[A-Z_]+|…|"\$.*)$/;

/** @param words those after `phala`. @returns why the command would fail, or do something else than intended */
export function findProblems(words: readonly string[]): readonly string[] {
  const firstOption = words.findIndex((word) => word.startsWith("-"));
  const path = words.slice(0, firstOption < 0 ? 2 : Math.min(firstOption, 2));
  const name = [path.join(" "), path[0] ?? ""].find((each) => Object.hasOwn(commands, each));
  const command = commands[name ?? "?"];
  if (name === undefined || command === undefined) return [`unknown command ${path.join(" ")}`];
  const known = `${globalOptions} ${command.options}`.split(/\s+/);
  const rest = words.slice(name === "" ? 0 : name.split(" ").length);
  const problems: string[] = [];
  const positionals: string[] = [];
  const options = new Map<string, string>();
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (!word.startsWith("-")) positionals.push(word);
    else if (known.includes(word)) options.set(word, "");
    else if (!known.includes(`${word}=`)) problems.push(`unknown option ${word}`);
    else if (rest[0]?.startsWith("-") ?? true) problems.push(`${word} lacks its value`);
    else options.set(word, rest.shift() ?? "");
  }
  if (positionals.length > command.argumentsMax) problems.push("too many arguments");
  const names = [options.get("--name"), options.get("--cvm-id")];
  if (/^(?:cvms|envs) /.test(name)) names.push(positionals[0]);
  if (name === "api") names.push(/^\/cvms\/([^/]+)/.exec(positionals[0] ?? "")?.[1]);
  for (const each of names) {
    if (each !== undefined && !placeholder.test(each) && !cvmName.test(each))
      problems.push(`invalid name ${each}`);
  }
  // Without options, the text only mentions the command.
  return name === "deploy" && options.size > 0 ? [...problems, ...checkDeploy(options)] : problems;
}

function checkDeploy(options: ReadonlyMap<string, string>): readonly string[] {
  if (options.has("--commit")) return options.has("--token") ? [] : ["--token is required"];
  const isUpdate = options.has("--cvm-id");
  const kms = options.get("--kms") ?? "phala";
  return [
    ...(options.has("--compose") || options.has("-c") ? [] : ["--compose is required"]),
    ...(kmsNames.includes(kms) ? [] : [`unknown KMS ${kms}`]),
    ...createOnlyOptions.flatMap((option) =>
      isUpdate && options.has(option) ? `an update refuses ${option}` : [],
    ),
    // Each guide goes on to withdraw what the CVM ran before.
    ...(isUpdate && !options.has("--wait") && !options.has("--prepare-only")
      ? ["without --wait, it returns before the update is done"]
      : []),
  ];
}
