import { type Command, InvalidArgumentError, Option } from "commander";
import { readDomain } from "../../node/src/config/placeholders.ts";
import { nodeCountMax } from "../clusterAccess/ports.ts";
import type { Address, Bytes32 } from "../deploymentState/deployment.ts";
import {
  address,
  isHttpUrl,
  parseEther,
  signerFlags,
  wholeNumber,
  withSigner,
} from "../lib/arguments.ts";
import { newCommand, UsageError } from "../lib/command.ts";
import { parseDelay } from "../lib/duration.ts";
import { groupOptions, type OptionGroups } from "../lib/optionGroups.ts";
import type { ClusterValues } from "../release/appCompose.ts";
import { collectValues } from "../release/clusterValues.ts";
import { collectBytes32, collectFileHashes, parseImageHash } from "../release/hashArguments.ts";
import type { ParsedDeployOptions } from "./options.ts";
import { isMemberName } from "./plan/invitations.ts";
import type { MemberIdentifiers } from "./plan/wallets.ts";
import { splitVmmArguments, withProviderOptions } from "./provision/providerOptions.ts";

type Invitations = NonNullable<ParsedDeployOptions["invite"]>;

const membersMax = 64;
const recoveriesMax = 64;

const optionGroups: OptionGroups = {
  "Main options": ["--phala", "--rpc", "--release", "--members", "--remove", "--dir"],
  "Other holders": ["--invite"],
  "Signing and sending": [...signerFlags, "--dry-run", "--yes", "--wait", "--no-wait", "--fund"],
  Recovery: ["--recover", "--identity", "--recovery-number"],
  Rehearsal: ["--rehearse", "--keep", "--cloud-machines", "--no-machines"],
  "Your own hosts": ["--vmm", "--kms", "--device"],
  "What the members run": [
    "--full",
    "--no-full",
    "--with",
    "--no-with",
    "--os-image",
    "--move-to-os-image",
    "--remove-os-image",
    "--public-logs",
    "--no-public-logs",
    "--unset",
    "--record",
    "--prune",
  ],
  "Safety checks": ["--share-machines", "--despite-silence", "--kms-root", "--root"],
  "Ownership and further contracts": [
    "--owner",
    "--calldata",
    "--timelock",
    "--timelock-delay",
    "--governed",
    "--job-book",
  ],
  "Deploying by hand, without --phala or --vmm": [
    "--member",
    "--gateway",
    "--no-gateway",
    "--any-device",
    "--no-any-device",
    "--compose-hash",
    "--contract",
  ],
};

/** @throws UsageError; HelpWanted for `--help` */
export function parseDeployOptions(args: readonly string[]): ParsedDeployOptions {
  const deploy = command().parse(args, { from: "user" });
  const { rehearse, ...parsed } = deploy.opts<Partial<ParsedDeployOptions>>();
  // The URL in the environment is that of the real chain, which a rehearsal must not use.
  const isRpcExplicit = deploy.getOptionValueSource("rpc") === "cli";
  const rpc = rehearse === true && !isRpcExplicit ? "" : parsed.rpc;
  if (rpc === undefined || !(isHttpUrl(rpc) || (rehearse === true && rpc === ""))) {
    throw new UsageError(
      "expected --rpc, or ETH_RPC_URL in the environment, with the chain's RPC URL, http or https",
    );
  }
  if (parsed.recover === undefined && (parsed.identity ?? parsed.recoveryNumber) !== undefined)
    throw new UsageError("--identity and --recovery-number: expected --recover as well");
  if (parsed.recover !== undefined && rehearse === true) {
    throw new UsageError(
      "a new rehearsal has no cluster to recover: start one with --keep, and pass --recover in its workspace, as in docs/deploy/rehearsal.md",
    );
  }
  const [earlier = {}] = deploy.processedArgs as readonly ClusterValues[];
  const { vmm, values: later } = splitVmmArguments(parsed.vmm);
  const values = later.reduce((all, text) => collectValues(text, all), earlier);
  const remove = parsed.remove?.filter(isMemberName) ?? [];
  const revoke = parsed.remove?.filter((name) => !isMemberName(name)) ?? [];
  return { ...deploy.opts<ParsedDeployOptions>(), ...vmm, values, rpc, remove, revoke };
}

export function command(): Command {
  const baseCommand = newCommand({
    name: "deploy",
    description:
      "Deploys or upgrades a cluster on dstack. With --phala or --vmm it creates the contract, runs the CVMs, admits them as members and verifies them. " +
      "Later runs upgrade the CVMs one at a time, or change the members. " +
      "Without these options, it sends only the transactions, and you start the CVMs. " +
      "It shows the plan and its cost first, and is safe to run again.\n\n" +
      "To run a container, see `dstack-cluster run --help`.",
    notes:
      "The first run needs RPC_URLS=…. With --vmm it also needs --kms. Without --phala and --vmm, it needs\n" +
      "--kms, --release, --gateway or --no-gateway, and --any-device or each --device.\n" +
      "Your options are saved in --dir, but every run needs the RPC URL and a signer. Keys\n" +
      "stay with `cast`, which signs: `npx cast wallet import operator --interactive` creates a keystore.",
    examples: [
      ["deploy --phala --rehearse", "deploys to a simulated cloud on this machine"],
      ["deploy --phala --account me RPC_URLS=…", "creates the contract and runs the CVMs"],
      ["deploy --phala --account me --release 0.8.0", "upgrades the CVMs, one at a time"],
      ["deploy --phala --account me BACKUP_KEEP=30", "changes a setting in the same way"],
      ["deploy --phala --account me --members 5", "adds members until there are five"],
      ["deploy --phala --account me --dry-run", "shows the plan and its cost"],
      ["deploy --rehearse", "by hand: rehearses a deployment and an upgrade"],
      ["deploy --account me --member node1=4f0c…", "by hand: admits a CVM by its instance id"],
    ],
    exitMeanings: [
      "no known steps remain, or a dry run found no problem",
      "a step is still missing, or was refused",
    ],
  })
    .argument("[NAME=value...]", "the nodes' variables; a first run needs RPC_URLS", collectValues)
    .option(
      "--dir <folder>",
      "where to keep your options and the members' start files",
      "deployment",
    )
    .addOption(new Option("--rpc <url>", "the chain's RPC URL").env("ETH_RPC_URL"))
    .option("--dry-run", "show what is missing without changing anything", false)
    .option("--yes", "send without asking for confirmation", false)
    .option(
      "--wait",
      "wait until changes are final, about 20 minutes (default on Ethereum and Base)",
    )
    .option(
      "--no-wait",
      "do not wait; only for a KMS that reads the latest block, unlike Phala Cloud's",
    );
  const deploy = withSigner(withProviderOptions(withRehearsalOptions(baseCommand)))
    .option("--calldata", "print the calls instead of sending them, for a multisig", false)
    .option("--kms <address>", "the address of dstack's KMS contract", address)
    .option(
      "--kms-root <address>",
      "the KMS's root key, if no quorum of --rpc and RPC_URLS can confirm a new one",
      address,
    )
    .option("--owner <address>", "the new contract's owner (default: the signer)", address)
    .option("--contract <address>", "use this existing membership contract", address)
    .option("--release <version>", "the recorded release that the nodes run: 1.0.0, or 1.0.0+core")
    .option("--record <file>", "the file that lists the releases", "compose/releases.json")
    .option(
      "--with <file>",
      "a compose file with services to run beside each node; its content is saved",
    )
    .option("--no-with", "remove the services added by --with")
    .option("--members <n>", "the number of members, named node1 and so on (default: 3)", (text) =>
      wholeNumber(text, 1, membersMax),
    )
    .addOption(
      repeatableOption(
        "--member <name=id>",
        "a member's instance id, or its wallet address with 0x",
        collectMembers,
        {},
      ),
    );
  withHostOptions(withAllowlistOptions(withRecoveryOptions(withSeatOptions(deploy))))
    .option(
      "--fund <ether>",
      "the amount for gas in each node's wallet (default: enough for 90 days, at most 0.1)",
      parseEther,
    )
    .option("--job-book", "also deploy the contract that holds job rewards", false)
    .option(
      "--timelock <multisig>",
      "hand the contract to a timelock that this account controls",
      address,
    )
    .option(
      "--timelock-delay <time>",
      "how long that timelock delays each call, such as 2d",
      parseDelay,
    )
    .addOption(governedOption);
  return groupOptions(deploy, optionGroups);
}

function withSeatOptions(deploy: Command): Command {
  const removal = "remove this member, or revoke another holder's token by its name or as token-ID";
  return deploy
    .addOption(repeatableOption("--remove <name>", removal, collectNames, []))
    .addOption(
      repeatableOption(
        "--invite <name=holder,devices>",
        "mint a token with this name for the holder's address, and allow the devices after it",
        collectInvitations,
        {},
      ),
    );
}

function withRehearsalOptions(deploy: Command): Command {
  return deploy
    .option(
      "--rehearse",
      "rehearse with simulated machines and a local chain: the anvil at --rpc, or a temporary one",
      false,
    )
    .option(
      "--cloud-machines <n>",
      "with --rehearse and --phala: the cloud's machines; the account may have four CVMs for each (default: 2)",
      (text) => wholeNumber(text, 2, nodeCountMax),
    )
    .option("--no-machines", "with --rehearse: rehearse only the transactions");
}

function withRecoveryOptions(deploy: Command): Command {
  return deploy
    .addOption(
      new Option(
        "--recover <file>",
        "replace all members, and roll the cluster back to this backup",
      ).conflicts(["contract", "prune", "removeOsImage", "timelock", "timelockDelay", "governed"]),
    )
    .option("-i, --identity <file>", "the backup's private key (default: backup-key.txt in --dir)")
    .option(
      "--recovery-number <n>",
      "the next recovery's number, to use a backup a second time",
      (text) => wholeNumber(text, 1, recoveriesMax),
    );
}

function withAllowlistOptions(deploy: Command): Command {
  return deploy
    .addOption(
      repeatableOption(
        "--device <id>",
        "allow this machine to run a member; with --phala, new CVMs prefer it",
        collectBytes32,
        [],
      ),
    )
    .option("--any-device", "allow any machine that dstack's KMS accepts as genuine")
    .option("--no-any-device", "allow only the machines given by --device")
    .addOption(
      repeatableOption(
        "--os-image <hash>",
        "allow this OS image, and give it to new members; without it, a new cluster pins dstack's production image",
        collectFileHashes,
        [],
      ),
    )
    .option(
      "--compose-hash <hash>",
      "another compose hash to allow, such as one that a cloud reports; repeatable",
      collectFileHashes,
      [],
    )
    .addOption(
      new Option(
        "--move-to-os-image <hash>",
        "restart the members with this OS image, one at a time; with grants or a timelock, the old one stays allowed",
      )
        .argParser(parseImageHash)
        .conflicts("osImage"),
    )
    .addOption(
      repeatableOption(
        "--remove-os-image <hash>",
        "no longer allow this OS image, which locks out the apps that run on it",
        collectFileHashes,
        [],
      ),
    )
    .option(
      "--prune",
      "remove old compose hashes and KMS roots, and end a move to another OS image; evicts holders' members that are behind",
      false,
    )
    .option(
      "--despite-silence",
      "go on if RPC_URLS, a gateway or the image are unreachable, and prune even if a member is",
      false,
    );
}

function withHostOptions(deploy: Command): Command {
  return deploy
    .option(
      "--gateway <domain>",
      "the domain of the dstack gateway in front of the CVMs",
      parseDomain,
    )
    .option("--no-gateway", "use no gateway; each member's file lists its addresses")
    .option("--public-logs", "let anyone read the logs of all containers")
    .option("--no-public-logs", "keep the logs private (the default)");
}

const governedOption = new Option(
  "--governed <address>",
  "offer the contract's ownership to a timelock governed by token votes; this account gets the tokens",
).argParser(address);

function repeatableOption<Value>(
  flags: string,
  description: string,
  collect: (text: string, previous: Value) => Value,
  defaultValue: Value,
): Option {
  return new Option(flags, `${description}; repeatable`)
    .default(defaultValue, "none")
    .argParser(collect);
}

function collectNames(text: string, previous: readonly string[]): readonly string[] {
  return [...previous, text];
}

function collectMembers(text: string, previous: MemberIdentifiers): MemberIdentifiers {
  const [, name = "", id = ""] = /^([a-z][a-z0-9-]*)=((?:0x)?[0-9a-fA-F]{40})$/.exec(text) ?? [];
  if (name === "")
    throw new InvalidArgumentError("Expected a name, = and 40 hex digits, such as node1=4f0c….");
  if (Object.hasOwn(previous, name)) throw new InvalidArgumentError(`Expected ${name} once.`);
  if (/^0+$/.test(id)) throw new InvalidArgumentError("Expected a real instance id, not zeros.");
  return { ...previous, [name]: id.startsWith("0x") ? address(id) : id.toLowerCase() };
}

function collectInvitations(text: string, previous: Invitations): Invitations {
  const [, name = "", rest = ""] = /^([a-z][a-z0-9-]{0,30})=(.+)$/.exec(text) ?? [];
  if (name === "") {
    throw new InvalidArgumentError(
      "Expected NAME=0xHOLDER,0xDEVICE,…, with a name of up to 31 lower-case letters, digits and hyphens that begins with a letter.",
    );
  }
  if (/node\d+$|^token-\d+$/.test(name)) {
    throw new InvalidArgumentError(
      "Names like node7 and token-4 are taken for your own members and for tokens' ids. Expected another name, such as bob1.",
    );
  }
  if (Object.hasOwn(previous, name)) throw new InvalidArgumentError(`Expected ${name} once.`);
  const [holder = "", ...ids] = rest.split(",");
  const devices = [...new Set(ids.flatMap((id) => collectBytes32(id, [])))] as Bytes32[];
  return { ...previous, [name]: { holder: address(holder) as Address, devices } };
}

function parseDomain(text: string): string {
  if (readDomain(text) !== undefined) return text;
  throw new InvalidArgumentError("Expected a domain in lower case, without https://.");
}
