/** The command line: options, their defaults, and which of them exclude each other. */

import { resolve } from "node:path";
import { Command, Option } from "commander";
import { type AgentVersion, parseAgentVersion } from "./agentVersion.ts";
import { defaultAppCompose } from "./app.ts";
import { faultHelp } from "./faults.ts";
import type { GatewaySettings } from "./gateway.ts";
import { gatewayLimits } from "./gatewayRelay.ts";
import { createFakeImage, type OsImage } from "./measurement/osImage.ts";
import type { MeasuredEvent } from "./measurement/register.ts";
import {
  agentVersion,
  collectFault,
  collectGatewayAppRoute,
  collectGatewayRoute,
  collectInstanceName,
  type Faults,
  noFaults,
  parseAppId,
  parseBodyType,
  parseEpoch,
  parseInstanceCount,
  parseLimit,
  parseMode,
  parseMrtd,
  parseName,
  parseOsImageHash,
  parseQuoteMs,
  parseTdxSvn,
  port,
  portMax,
  readBootLog,
  readCompose,
} from "./optionValues.ts";
import { defaultModel, type IntelModel, intelModels } from "./pccs/intelLevels.ts";
import { teeTcbSvn } from "./pki/device.ts";
import type { BodyType } from "./quote/layout.ts";
import { type SimulatorSettings, socketPaths } from "./simulator.ts";

export type CommandLine = SimulatorSettings & {
  readonly logLevel: string;
  /** Print the identity of the instances, and do not listen. */
  readonly printIdentity: boolean;
};

type Options = {
  readonly socketDir: string;
  readonly instances: number;
  readonly instance: readonly string[];
  readonly generation: number;
  readonly socketMode: number | null;
  readonly tcpPort: number | null;
  readonly tcpHost: string;
  readonly seed: string;
  readonly rootEpoch: number;
  readonly appEpoch: number;
  readonly appId: Uint8Array | null;
  readonly appCompose: Uint8Array;
  readonly agentVersion: AgentVersion;
  readonly eventLog: "real" | "full";
  readonly quoteMs: number;
  readonly device: string;
  readonly tdxSvn: Uint8Array;
  readonly quoteBody?: BodyType;
  readonly osImage: string;
  readonly mrtd: Uint8Array | null;
  readonly osImageHash: Uint8Array | null;
  readonly bootLog: readonly MeasuredEvent[] | null;
  readonly fault: Faults;
  readonly pccsPort: number | null;
  readonly pccsHost: string;
  readonly tcbLevels: IntelModel;
  readonly gatewayRoute: GatewaySettings["routes"];
  readonly gatewayAppRoute: GatewaySettings["appRoutes"];
  readonly gatewayProxyProtocol?: true;
  readonly gatewayHealthMs: number;
  readonly gatewayTotalMs: number;
  readonly gatewayIdleMs: number;
  readonly gatewayConnections: number;
  readonly faultControl?: true;
  readonly logLevel: string;
  readonly printIdentity?: true;
};

/** `sun_path` of Linux holds 108 bytes and a final zero. */
const socketPathBytesMax = 107;
const notes = `
Each instance has dstack.sock and, for older clients, tappd.sock; a TCP port serves both. Programs
find it by DSTACK_SIMULATOR_ENDPOINT. All instances share the app's key.

Once all listen, one line of JSON has "event":"ready" and the output of --print-identity. Hex has
no 0x, except kmsRoot: the account that a contract must accept. That depends on seed and epoch, so
deploy the contract first and pass it as --app-id, which changes derived keys and instance ids.
deviceId is the SHA-256 of the PPID in the device's certificate.

One PCCS serves all simulators of a seed: --instances 0 --pccs-port 8081. It serves pckcrl and
rootcacrl (valid from 2020 to 2049, as certificates are), and qe/identity and tcb (valid for thirty
days; fmspc=00DE57AC0000 only). With --fault-control, callers on this machine can POST a JSON array
of its faults to /faults, and GET them. Faults of quotes last as long as the process.

The log has refused requests at info, successful ones at debug, and never keys.
Exit codes: 1 if a socket is in use, 2 for a wrong option.
`;
const logLevels = ["trace", "debug", "info", "warn", "error", "fatal", "silent"];

/**
 * Parses the arguments after the script's name. `--help` throws a CommanderError with exit code 0, and invalid
 * arguments throw a CommanderError with another code. In both cases the text has already been printed.
 *
 * @throws CommanderError
 */
export function parseCommandLine(args: readonly string[]): CommandLine {
  const command = defineCommand();
  command.parse(args, { from: "user" });
  const options = command.opts<Options>();
  const { tcpPort, tcpHost, instance, instances, pccsPort, pccsHost } = options;
  const instanceNames = instance.length > 0 ? instance : numberedNames(instances);
  checkOptions(command, options, instanceNames);
  return {
    ...options,
    image: buildImage(options),
    faults: options.fault.quote,
    collateralFaults: options.fault.collateral,
    printIdentity: options.printIdentity ?? false,
    instanceNames,
    gateway: {
      routes: options.gatewayRoute,
      appRoutes: options.gatewayAppRoute,
      sendsProxyHeader: options.gatewayProxyProtocol === true,
      healthMs: options.gatewayHealthMs,
      totalMs: options.gatewayTotalMs,
      idleMs: options.gatewayIdleMs,
      connectionsMax: options.gatewayConnections,
    },
    tcp: tcpPort === null ? null : { host: tcpHost, port: tcpPort },
    pccs:
      pccsPort === null
        ? null
        : { host: pccsHost, port: pccsPort, isControlled: options.faultControl ?? false },
  };
}

function buildImage(options: Options): OsImage {
  const image = createFakeImage(options.osImage, options.agentVersion.series);
  return {
    ...image,
    mrtd: options.mrtd ?? image.mrtd,
    osImageHash: options.osImageHash ?? image.osImageHash,
    bootEvents: options.bootLog ?? image.bootEvents,
  };
}

function defineCommand(): Command {
  const command = new Command("simulator")
    .description("A dstack guest agent for machines without TDX. Its quotes prove nothing.")
    .helpOption("-h, --help", "show this help")
    .addHelpText("after", `${notes}\n${faultHelp()}`)
    .allowExcessArguments(false)
    .exitOverride();
  const groups = [
    instanceOptions(),
    appOptions(),
    machineOptions(),
    attestationOptions(),
    gatewayOptions(),
    processOptions(),
  ];
  for (const option of groups.flat()) command.addOption(option);
  return command;
}

function instanceOptions(): readonly Option[] {
  return [
    new Option("--socket-dir <dir>", "folder of the sockets: <dir>/<name>/dstack.sock")
      .argParser((path) => resolve(path))
      .default(resolve(".cluster/simulator"), ".cluster/simulator"),
    new Option("--socket-mode <octal>", "permission bits of the sockets, such as 0666")
      .argParser(parseMode)
      .default(null, "set by the umask"),
    new Option("--instances <count>", "how many instances, named node1, node2, …")
      .argParser(parseInstanceCount)
      .default(3),
    new Option("--instance <name>", "use named instances instead of --instances; repeatable")
      .argParser(collectInstanceName)
      .default([], "none"),
    new Option(
      "--generation <count>",
      "how often the instances were replaced, which changes their ids",
    )
      .argParser(parseEpoch)
      .default(0),
    new Option("--tcp-port <port>", "also serve instance i at this port + i - 1")
      .argParser(port)
      .default(null, "sockets only"),
    new Option("--tcp-host <host>", "the host of these ports").default("127.0.0.1"),
  ];
}

function appOptions(): readonly Option[] {
  return [
    new Option("--seed <text>", "the seed from which all keys and ids are derived").default(
      "dstack-cluster",
    ),
    new Option(
      "--root-epoch <count>",
      "how often the KMS has rotated its root, which changes all keys",
    )
      .argParser(parseEpoch)
      .default(0),
    new Option("--app-epoch <count>", "how often the app's key was rotated under that root")
      .argParser(parseEpoch)
      .default(0),
    new Option("--app-id <hex>", "20 bytes, such as the address of the app's contract")
      .argParser(parseAppId)
      .default(null, "the start of the compose hash"),
    new Option("--app-compose <file>", "the app's compose file, hashed byte for byte")
      .argParser(readCompose)
      .default(defaultAppCompose, "a minimal file"),
    new Option(
      "--agent-version <version>",
      "the agent to emulate: 0.5.4 to 0.5.11, or 0.6.0 to 0.6.9",
    )
      .argParser(agentVersion)
      .default(parseAgentVersion("0.5.8"), "0.5.8"),
    new Option("--event-log <form>", "whether a quote's log has the digests that real agents omit")
      .choices(["real", "full"])
      .default("real"),
  ];
}

function machineOptions(): readonly Option[] {
  return [
    new Option(
      "--device <text>",
      "the machine's name, which determines its certificate and device id",
    )
      .argParser(parseName)
      .default("default"),
    new Option(
      "--tdx-svn <hex>",
      "the TDX module's SVN, major version and microcode in quotes; 030303 is TDX_03",
    )
      .argParser(parseTdxSvn)
      .default(teeTcbSvn, "050102"),
    new Option(
      "--quote-body <type>",
      "make quotes of version 5, with body type 2, 3 or 4 (default: version 4)",
    ).argParser(parseBodyType),
    new Option("--quote-ms <ms>", "how long a quote takes; an instance makes one at a time")
      .argParser(parseQuoteMs)
      .default(0),
    new Option(
      "--os-image <text>",
      "the OS image's name, which determines MRTD, registers 0 to 2 and its hash",
    )
      .argParser(parseName)
      .default("simulator"),
    new Option("--mrtd <hex>", "override the image's MRTD (48 bytes)")
      .argParser(parseMrtd)
      .default(null, "from the image"),
    new Option("--os-image-hash <hex>", "override the image's hash (32 bytes)")
      .argParser(parseOsImageHash)
      .default(null, "from the image"),
    new Option("--boot-log <file>", "override the image's events for registers 0 to 2 (JSON)")
      .argParser(readBootLog)
      .default(null, "from the image"),
  ];
}

function attestationOptions(): readonly Option[] {
  return [
    new Option("--pccs-port <port>", "serve the collateral that verifiers ask for")
      .argParser(port)
      .default(null, "none is served"),
    new Option("--pccs-host <host>", "the host of this port").default("127.0.0.1"),
    new Option("--tcb-levels <fmspc>", "use the TCB levels of this real processor model")
      .choices(intelModels)
      .default(defaultModel),
    new Option("--fault <name>", "inject a fault from the list below; repeatable")
      .argParser(collectFault)
      .default(noFaults, "none"),
    new Option("--fault-control", "allow POST /faults to change the PCCS's faults"),
  ];
}

function gatewayOptions(): readonly Option[] {
  return [
    new Option("--gateway-route <port:target>", "forward a port like dstack's gateway; repeatable")
      .argParser(collectGatewayRoute)
      .default([], "none"),
    new Option(
      "--gateway-app-route <port:target[=file]>",
      "add an instance to the app at this port, with its health file; repeatable",
    )
      .argParser(collectGatewayAppRoute)
      .default([], "none"),
    new Option("--gateway-proxy-protocol", "begin each forwarded connection with a PROXY header"),
    new Option("--gateway-health-ms <ms>", "how often the gateway reads the health files")
      .argParser(parseLimit)
      .default(gatewayLimits.healthMs, "five seconds"),
    new Option("--gateway-total-ms <ms>", "the gateway's maximum connection lifetime")
      .argParser(parseLimit)
      .default(gatewayLimits.totalMs, "five hours"),
    new Option("--gateway-idle-ms <ms>", "the gateway's idle timeout")
      .argParser(parseLimit)
      .default(gatewayLimits.idleMs, "ten minutes"),
    new Option("--gateway-connections <count>", "the gateway's connection limit, across all routes")
      .argParser(parseLimit)
      .default(gatewayLimits.connectionsMax),
  ];
}

function processOptions(): readonly Option[] {
  return [
    new Option("--log-level <level>", "the level of the JSON log on standard output")
      .choices(logLevels)
      .default("info"),
    new Option("--print-identity", "print root, app and instances as JSON, and exit"),
  ];
}

function numberedNames(count: number): readonly string[] {
  return Array.from({ length: count }, (_, position) => `node${position + 1}`);
}

function checkOptions(command: Command, options: Options, names: readonly string[]): void {
  const { tcpPort, pccsPort, fault: faults, faultControl } = options;
  checkPaths(command, options.socketDir, names);
  if (tcpPort !== null && tcpPort + names.length - 1 > portMax) {
    command.error(`error: --tcp-port ${tcpPort} leaves no ports for ${names.length} instances`);
  }
  if (pccsPort !== null) return;
  const [collateralFault] = faults.collateral;
  if (names.length === 0 && options.gatewayRoute.length + options.gatewayAppRoute.length === 0) {
    command.error(
      "error: --instances 0 has nothing to serve without --pccs-port or --gateway-route",
    );
  }
  if (faultControl) command.error("error: --fault-control has no effect without --pccs-port");
  if (collateralFault !== undefined) {
    command.error(`error: --fault ${collateralFault} has no effect without --pccs-port`);
  }
}

function checkPaths(command: Command, socketDir: string, names: readonly string[]): void {
  const duplicateName = names.find((name, position) => names.indexOf(name) !== position);
  if (duplicateName !== undefined)
    command.error(`error: --instance ${duplicateName} is given twice`);
  for (const name of names) {
    const { guest } = socketPaths(socketDir, name);
    if (Buffer.byteLength(guest) > socketPathBytesMax) {
      command.error(
        `error: ${guest} is longer than the ${socketPathBytesMax} bytes of a socket path`,
      );
    }
  }
}
