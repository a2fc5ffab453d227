/**
 * Generates the scripts that start a member's CVM: one uses dstack's `vmm-cli.py` on a self-hosted machine, and one
 * uses `phala` on Phala Cloud, if Phala Cloud has a KMS on the cluster's chain.
 *
 * @see https://github.com/Dstack-TEE/dstack, vmm/src/vmm-cli.py @see https://github.com/Phala-Network/phala-cloud,
 * cli/docs/deploy.md
 */
import { countKeysNeeded } from "../../../node/src/config/rpcUrls.ts";
import { parseAppCompose } from "../release/composeHash.ts";
import { type Address, type Deployment, fileNames } from "./deployment.ts";
import { chooseMachineSize } from "./machineSize.ts";

type Deployed = Pick<Deployment, "chainId" | "kms" | "values"> & { readonly contract: Address };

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
  if (kms === undefined) return [["vmm.sh", vmmScript(deployment)]];
  const { docker_compose_file: compose } = parseAppCompose(Buffer.from(appCompose));
  return [
    ["vmm.sh", vmmScript(deployment)],
    ["phala.sh", phalaScript(deployment, kms)],
    ["docker-compose.yaml", String(compose)],
  ];
}

/**
 * Shell code for both scripts. It refuses an environment file with which the node would not start, before anybody pays
 * for a machine.
 */
function memberCheck({ values }: Deployed): string {
  const { RPC_URLS = "" } = values;
  const keys = countKeysNeeded([RPC_URLS]) > 0 ? " RPC_KEYS" : "";
  return `set -eu
cd "$(dirname "$0")"
: "\${1:?the member, such as node1}"
refuse() { echo "error: $member.env: $1" >&2; exit 2; }
member="$1"
[ -r "$1.env" ] || refuse "the file is missing or unreadable"
case "$(od -An -tx1 -N2 "$1.env" | tr -d ' ')" in
  efbb | fffe | feff) refuse "it begins with a byte-order mark; expected UTF-8 without one" ;;
esac
lines="$(tr -d '\\r' < "$1.env")"
# Sets name to the first variable whose line matches.
has() {
  name="$(printf '%s\\n' "$lines" | grep -E "$1" | head -n 1 | cut -d = -f 1)"
  [ -n "$name" ]
}
# vmm-cli.py, phala and the machine read all of these differently, so the node would get another value.
if has '^([[:blank:]]*export[[:blank:]][^=]*|[[:blank:]]+[A-Z0-9_]+|[[:blank:]]*[A-Z0-9_]+[[:blank:]]+)='; then
  refuse "$name: expected NAME=value, without export or blanks"
fi
if has "^(RPC_KEYS|DATABASE_PASSWORD)=.*[#\\\\[:blank:]'\\"]"; then
  refuse "$name has a blank, #, quote or backslash; expected a value without them"
fi
if has "^[A-Z0-9_]+=[[:blank:]]*['\\"]"; then refuse "$name is in quotes; expected a value without them"; fi
needed="ENDPOINT PEER_ENDPOINT${keys}"
if grep -q "{gatewayDomain}" "$1.env"; then needed="$needed GATEWAY_DOMAIN"; fi
for each in $needed; do
  has "^$each=.*[^[:blank:]]" || refuse "$each is not set"
done`;
}

function vmmScript(deployment: Deployed): string {
  const { memory, disk } = chooseMachineSize(deployment.values);
  return `#!/bin/sh
# Starts a member's CVM on a dstack host of your own: sh vmm.sh node1
# vmm-cli.py is dstack's, vmm/src/vmm-cli.py; DSTACK_VMM_URL is the URL of the host's VMM.
# CVM_MEMORY and CVM_DISK choose another size.
${memberCheck(deployment)}
exec vmm-cli.py deploy --name "$1" --app-id ${deployment.contract.slice(2)} \\
  --compose ${fileNames.appCompose} --env-file "$1.env" \\
  --image "\${OS_IMAGE:?an image of the host: vmm-cli.py lsimage}" \\
  --kms-url "\${KMS_URL:?the URL of dstack's KMS}" \\
  --gateway-url "\${GATEWAY_URL:?the URL of its gateway}" \\
  --vcpu 2 --memory "\${CVM_MEMORY:-${memory}G}" --disk "\${CVM_DISK:-${disk}G}"
`;
}

/**
 * Phala Cloud generates its own app-compose.json, so the contract must allow the compose hash that Phala Cloud prints.
 */
function phalaScript(deployment: Deployed, chain: string): string {
  return `#!/bin/sh
# Starts a member's CVM on Phala Cloud: sh phala.sh node1
# Needs phala 1.2.0 or newer: older ones can deploy neither without their own script nor by a KMS contract.
# Then have the contract allow the compose_hash and device_id that it prints last, and start it again:
#   npx dstack-cluster deploy --compose-hash 0x… --device 0x… …   # waits some 20 minutes, until that is final
#   phala cvms restart node1
${memberCheck(deployment)}
version="$(phala --version)"
case "\${version#v}" in
  0.* | 1.[01].*) echo "error: phala is $version: expected 1.2.0 or newer" >&2; exit 2 ;;
esac
phala deploy --name "$1" --custom-app-id ${deployment.contract} \\
  --kms ${chain} --kms-contract ${deployment.kms} -c docker-compose.yaml -e "$1.env" \\
  --no-pre-launch-script --no-dev-os --no-public-sysinfo --secure-time || {
  echo "If the KMS does not know the app: it sees a change some 20 minutes after it was mined." >&2
  echo "npx dstack-cluster doctor --wait exits once it does. Then run this again." >&2
  exit 1
}
exec phala api "/cvms/$1/is-allowed" -X POST -d '{}'
`;
}
