/**
 * Generates the scripts that start a member's CVM: one uses dstack's `vmm-cli.py` on a self-hosted machine, and one
 * uses `phala` on Phala Cloud, if Phala Cloud has a KMS on the cluster's chain.
 *
 * The options are those of November 2026: Dstack-TEE/dstack 05cd1196, dstack/vmm/src/vmm-cli.py, and
 * Phala-Network/phala-docs 0e473e3f, phala-cloud/phala-cloud-cli/deploy.mdx.
 */
import { countKeysNeeded } from "../../node/src/config/rpcUrls.ts";
import { parseAppCompose } from "../release/composeHash.ts";
import { portPolicySchema, proxiedPorts } from "../release/gatewaySettings.ts";
import { productionImages } from "../release/osImages.ts";
import { type Address, type Deployment, fileNames } from "./deployment.ts";
import { chooseMachineSize, choosePhalaInstanceType } from "./machineSize.ts";

type Deployed = Pick<Deployment, "chainId" | "kms" | "values" | "gateway"> & {
  readonly contract: Address;
};
type AppCompose = Readonly<Record<string, unknown>>;

/** `phala`'s name for its KMS on each chain. */
const phalaKms: Readonly<Record<number, string>> = { 1: "ethereum", 8453: "base" };

export function hasPhalaKms(chainId: number): boolean {
  return chainId in phalaKms;
}

/**
 * Returns the files' names and contents.
 * @param appCompose the text of app-compose.json
 */
export function hostFiles(
  deployment: Deployed,
  appCompose: string,
): readonly (readonly [name: string, content: string])[] {
  const kms = phalaKms[deployment.chainId];
  const content = parseAppCompose(Buffer.from(appCompose));
  if (kms === undefined) return [["vmm.sh", vmmScript(deployment, content)]];
  const { docker_compose_file: compose, port_policy } = content;
  return [
    ["vmm.sh", vmmScript(deployment, content)],
    ["phala.sh", phalaScript(deployment, content, kms)],
    ["docker-compose.yaml", String(compose)],
    ...(port_policy === undefined ? [] : [["phala.toml", formatPortPolicy(port_policy)] as const]),
  ];
}

/** Phala Cloud writes its own app-compose.json, and takes the port policy from `phala.toml`. */
function formatPortPolicy(policy: unknown): string {
  const { ports, restrict_mode } = portPolicySchema.parse(policy);
  return `[port_policy]
restrict_mode = ${restrict_mode}
ports = [${ports.map(({ port, pp }) => `{ port = ${port}, pp = ${pp} }`).join(", ")}]
`;
}

/** Shell code. A node is unreachable unless it and the gateway agree on whether to use PROXY headers. */
function portPolicyCheck(needsHeaders: boolean): string {
  const [condition, problem] = needsHeaders
    ? [
        "! phala --help | grep -q port-policy",
        "this phala ignores port policies, which PROXY_PROTOCOL_FROM needs; upgrade it",
      ]
    : [
        `grep -qsE 'port = (${proxiedPorts.join("|")}), pp = true' phala.toml`,
        "phala.toml asks for PROXY headers, but PROXY_PROTOCOL_FROM is not set; delete its port policy",
      ];
  return `if ${condition}; then\n  echo "error: ${problem}" >&2\n  exit 2\nfi`;
}

/**
 * Shell code for both scripts. It refuses an environment file with which the node would not start, before anybody pays
 * for a machine. It leaves the member's name in `$member`, the CVM's in `$cvm`, and the user's further arguments in `$@`.
 */
function memberCheck({ values }: Deployed): string {
  const { RPC_URLS = "", BACKUP_S3_URL = "" } = values;
  const keys = countKeysNeeded([RPC_URLS]) > 0 ? " RPC_KEYS" : "";
  const credentials = BACKUP_S3_URL === "" ? "" : " BACKUP_S3_CREDENTIALS";
  return `set -eu
cd "$(dirname "$0")"
: "\${1:?the member, such as node1}"
refuse() { echo "error: $member.env: $1" >&2; exit 2; }
member="$1"
shift
cvm="$member"
# Takes --name and --image out of the arguments, and keeps the others in their order.
left=$#
while [ "$left" -gt 0 ]; do
  case "$1" in
    --name | -n | --image)
      [ "$left" -gt 1 ] || { echo "error: $1: expected a value" >&2; exit 2; }
      if [ "$1" = --image ]; then OS_IMAGE="$2"; else cvm="$2"; fi
      shift
      left=$((left - 1)) ;;
    --name=*) cvm="\${1#*=}" ;;
    --image=*) OS_IMAGE="\${1#*=}" ;;
    *) set -- "$@" "$1" ;;
  esac
  shift
  left=$((left - 1))
done
: "\${cvm:?a name after --name}"
[ -r "$member.env" ] || refuse "the file is missing or unreadable"
# The shell would drop zero bytes.
lines="$(LC_ALL=C tr -d '\\r' < "$member.env" | LC_ALL=C tr '\\000' '?')"
# Sets name to the first variable whose line matches.
has() {
  name="$(printf '%s\\n' "$lines" | grep -E "$1" | head -n 1 | cut -d = -f 1)"
  [ -n "$name" ]
}
# vmm-cli.py, phala and the machine read all of these differently, so the node would get another value.
if has '^([[:blank:]]*export[[:blank:]][^=]*|[[:blank:]]+[A-Z0-9_]+|[[:blank:]]*[A-Z0-9_]+[[:blank:]]+)='; then
  refuse "$name: expected NAME=value, without export or blanks"
fi
if has "^(RPC_KEYS|DATABASE_PASSWORD|BACKUP_S3_CREDENTIALS)=.*[#\\\\[:blank:]'\\"]"; then
  refuse "$name has a blank, #, quote or backslash; expected a value without them"
fi
if has "^[A-Z0-9_]+=[[:blank:]]*['\\"]"; then refuse "$name is in quotes; expected a value without them"; fi
if has '^[A-Za-z0-9_]+=.*[[:blank:]]#'; then refuse "$name: expected a comment on a line of its own"; fi
number="$(printf '%s\\n' "$lines" | LC_ALL=C grep -nvE '^([[:blank:]]*(#|$)|[A-Za-z0-9_]+=)' | head -n 1 | cut -d : -f 1)"
[ -z "$number" ] || refuse "line $number: expected NAME=value, in UTF-8 without a byte-order mark"
needed="ENDPOINT PEER_ENDPOINT${keys}${credentials}"
if grep -q "{gatewayDomain}" "$member.env"; then needed="$needed GATEWAY_DOMAIN"; fi
for each in $needed; do
  has "^$each=.*[^[:blank:]]" || refuse "$each is not set"
done`;
}

function vmmScript(deployment: Deployed, appCompose: AppCompose): string {
  const { memory, disk } = chooseMachineSize(deployment.values);
  const { notes, check, options } = chooseVmmNetwork(deployment, appCompose);
  return `#!/bin/sh
# Starts a member's CVM on a dstack host of your own: sh vmm.sh node1 [options of vmm-cli.py deploy]
# vmm-cli.py is dstack's, vmm/src/vmm-cli.py; DSTACK_VMM_URL is the URL of the host's VMM.
# It needs the KMS's root key first: vmm-cli.py kms add KEY, with the first value of the KMS contract's kmsInfo().
# CVM_MEMORY and CVM_DISK choose another size.
${[...notes, memberCheck(deployment), ...check].join("\n")}
exec vmm-cli.py deploy --name "$cvm" --app-id ${deployment.contract.slice(2)} \\
  --compose ${fileNames.appCompose} --env-file "$member.env" \\
  --image "\${OS_IMAGE:?an image of the host: vmm-cli.py lsimage}" \\
  --kms-url "\${KMS_URL:?the URL of the dstack KMS}" \\
  ${options.join(" \\\n  ")} \\
  --vcpu 2 --memory "\${CVM_MEMORY:-${memory}G}" --disk "\${CVM_DISK:-${disk}G}" "$@"
`;
}

/** Lines of vmm.sh that depend on how clients and members reach the CVM. */
function chooseVmmNetwork(
  { gateway }: Deployed,
  { gateway_enabled }: AppCompose,
): Readonly<Record<"notes" | "check" | "options", readonly string[]>> {
  const gatewayOption = `--gateway-url "\${GATEWAY_URL:?the URL of its gateway}"`;
  if (gateway !== null) return { notes: [], check: [], options: [gatewayOption] };
  const notes = [
    "# The host forwards CLIENT_PORT and PEER_PORT to the CVM. That needs enabled = true under [cvm.port_mapping] in vmm.toml.",
  ];
  const ports = [
    `--port "tcp:0.0.0.0:\${CLIENT_PORT:-8080}:8080"`,
    `--port "tcp:0.0.0.0:\${PEER_PORT:-8181}:8181"`,
  ];
  // The CVMs of 0.2.0 and earlier register with a gateway even if nobody uses it.
  if (gateway_enabled !== false) return { notes, check: [], options: [gatewayOption, ...ports] };
  const check = `if has '^[A-Z_]+=.*[{]gatewayDomain[}]'; then refuse "$name names a gateway; expected an address of the host"; fi`;
  return { notes, check: [check], options: ports };
}

/**
 * Phala Cloud generates its own app-compose.json, so the contract must allow the compose hash that Phala Cloud prints.
 */
function phalaScript(
  deployment: Deployed,
  { public_logs, port_policy }: AppCompose,
  chain: string,
): string {
  const { disk } = chooseMachineSize(deployment.values);
  const logsOption = public_logs === true ? "--public-logs" : "--no-public-logs";
  return `#!/bin/sh
# Starts a member's CVM on Phala Cloud: sh phala.sh node1 [options of phala deploy]
# Give each member a --node NAME or --region of its own, or all may run on one machine.
# The CVM has the member's name. If your workspace has that name already, choose another with --name.
# CVM_TYPE and CVM_DISK choose another size, and OS_IMAGE another guest image. Your own images must be public.
# Needs phala 1.2.0 or newer: older ones can deploy neither without their own script nor by a KMS contract.
# Then have the contract allow the compose_hash and device_id that it prints last, and start it again:
#   npx dstack-cluster deploy --compose-hash 0x… --device 0x… …   # waits some 20 minutes, until that is final
#   phala cvms restart node1   # or, if it has stopped: phala cvms start node1
${memberCheck(deployment)}
version="$(phala --version)"
case "\${version#v}" in
  0.* | 1.[01].*) echo "error: phala is $version: expected 1.2.0 or newer" >&2; exit 2 ;;
esac
${portPolicyCheck(portPolicySchema.safeParse(port_policy).data?.ports.some(({ pp }) => pp) ?? false)}
log="$(mktemp)"
trap 'rm -f "$log"' EXIT
{ phala deploy --name "$cvm" --custom-app-id ${deployment.contract} \\
  --kms ${chain} --kms-contract ${deployment.kms} -c docker-compose.yaml -e "$member.env" \\
  --instance-type "\${CVM_TYPE:-${choosePhalaInstanceType(deployment)}}" --disk-size "\${CVM_DISK:-${disk}G}" \\
  --image "\${OS_IMAGE:-${productionImages.at(-1)?.name}}" \\
  --no-pre-launch-script --no-dev-os --no-public-sysinfo ${logsOption} --secure-time "$@" 2>&1 ||
  echo "error: phala deploy failed"; } | tee "$log"
if grep -q 'error: phala deploy failed$' "$log"; then
  if grep -qiE 'ERR-01-004|name.* already' "$log"; then
    echo "The workspace has a CVM named $cvm: choose another name with --name." >&2
  elif grep -qiE '(app|contract).* not (registered|allowed|found)' "$log"; then
    echo "If the KMS does not know the app: it sees a change some 20 minutes after it was mined." >&2
    echo "npx dstack-cluster doctor --wait exits once it does. Then run this again." >&2
  fi
  exit 1
fi
phala api "/cvms/$cvm/is-allowed" -X POST -d '{}'
`;
}
