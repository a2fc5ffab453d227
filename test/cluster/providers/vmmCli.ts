/** Stands in for dstack's `vmm-cli.py`, which no package has. It knows only the options that the real one has. */
import { readFileSync } from "node:fs";
import { parseArgs, parseEnv } from "node:util";
import { encryptEnvVars } from "@phala/dstack-sdk/encrypt-env-vars";

const { DSTACK_VMM_URL: vmmUrl = "" } = process.env;
const [command = "", ...args] = process.argv.slice(2);

async function call(method: string, body: object = {}, url = vmmUrl) {
  const response = await fetch(`${url}/prpc/${method}?json`, {
    method: "POST",
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new Error(`API call failed: ${await response.text()}`);
  return JSON.parse(await response.text());
}

function parse(strings: readonly string[], flags: readonly string[] = []) {
  const types = [
    ...strings.map((name) => [name, { type: "string" }]),
    ...flags.map((name) => [name, { type: "boolean" }]),
  ];
  const { values, positionals } = parseArgs({
    args,
    options: Object.fromEntries(types),
    allowPositionals: true,
  });
  return { get: (name: string) => String(Reflect.get(values, name)), positionals };
}

async function encrypt(file: string, appId: string, url: string): Promise<string> {
  const { public_key } = await call("GetAppEnvEncryptPubKey", { app_id: appId }, url);
  const entries = Object.entries(parseEnv(readFileSync(file, "utf8")));
  return await encryptEnvVars(
    entries.map(([key, value = ""]) => ({ key, value })),
    public_key,
  );
}

const commands: Readonly<Record<string, () => Promise<unknown>>> = {
  lsvm: async () => console.log(JSON.stringify((await call("Status")).vms)),
  lsimage: async () => console.log(JSON.stringify((await call("ListImages")).images)),
  start: () => call("StartVm", { id: args[0] }),
  stop: () =>
    call(args.includes("--force") ? "StopVm" : "ShutdownVm", {
      id: parse([], ["force"]).positionals[0],
    }),
  "update-app-compose": () =>
    call("UpgradeApp", { id: args[0], compose_file: readFileSync(args[1] ?? "", "utf8") }),
  async "update-env"() {
    const {
      get,
      positionals: [id],
    } = parse(["env-file", "kms-url"]);
    const { info } = await call("GetInfo", { id });
    await call("UpgradeApp", {
      id,
      encrypted_env: await encrypt(get("env-file"), info.app_id, get("kms-url")),
    });
  },
  async deploy() {
    const { get } = parse([
      ...["name", "image", "compose", "vcpu", "memory", "disk", "env-file"],
      ...["app-id", "kms-url", "kms-encrypt-url", "gateway-url"],
    ]);
    await call("CreateVm", {
      name: get("name"),
      image: get("image"),
      compose_file: readFileSync(get("compose"), "utf8"),
      vcpu: Number(get("vcpu")),
      memory: 1_024 * Number.parseInt(get("memory"), 10),
      disk_size: Number.parseInt(get("disk"), 10),
      app_id: get("app-id"),
      user_config: "",
      ports: [],
      hugepages: false,
      pin_numa: false,
      stopped: false,
      no_tee: false,
      kms_urls: [get("kms-url")],
      gateway_urls: [get("gateway-url")],
      encrypted_env: await encrypt(get("env-file"), get("app-id"), get("kms-encrypt-url")),
    });
  },
};

const run = commands[command];
if (run === undefined) throw new Error(`invalid choice: ${command}`);
await run();
