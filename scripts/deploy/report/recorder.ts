/** Remembers what a run has printed, asked and been told, in case it has to write a report. */
import { classifyError, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Bytes32, Deployment } from "../../deploymentState/deployment.ts";
import { describeError } from "../../lib/failure.ts";
import type { RunObserver } from "../../lib/runObserver.ts";
import type { Provider } from "../cvms/provider.ts";
import { limitLength, recordFetch } from "./exchanges.ts";
import type { Exchange, RecordedPlan } from "./format.ts";
import { createSecrets, type Secrets } from "./secrets.ts";

export type Recorder = {
  /** The deployment's folder. */
  readonly dir: string;
  readonly secrets: Secrets;
  readonly output: unknown[];
  readonly exchanges: Exchange[];
  readonly unanswered: Set<Exchange>;
  /** By their content, so that repetitions are only counted. */
  readonly rpcErrors: Map<string, { count: number }>;
  readonly offeredHashes: Set<Bytes32>;
  plan: Omit<RecordedPlan, "offers"> | null;
  /** By name. These and `provider` are for the report, and work after the run is stopped. */
  readonly endpoints: Map<string, Endpoint>;
  provider: Provider | null;
  /** Once it is set, the run's requests wait forever. So nothing is paid or restarted while the report is collected. */
  isStopped: boolean;
  /** Answers in place of the provider. */
  replay?: typeof fetch;
  /** The cluster's state, once it is being collected. */
  state?: Promise<object>;
};

const outputsMax = 200;
const outputLengthMax = 8_192;
const rpcErrorsMax = 100;
const forever = new Promise<never>(() => undefined);

export function createRecorder(dir: string): Recorder {
  return {
    dir,
    secrets: createSecrets(),
    output: [],
    exchanges: [],
    unanswered: new Set(),
    rpcErrors: new Map(),
    offeredHashes: new Set(),
    plan: null,
    endpoints: new Map(),
    provider: null,
    isStopped: false,
  };
}

export function createObserver(recorder: Recorder): RunObserver {
  const { output, endpoints } = recorder;
  return {
    onOutput(text) {
      if (output.push(limitLength(text, outputLengthMax)) > outputsMax)
        output.splice(outputsMax / 2, 1);
    },
    wrapEndpoint(rpc) {
      endpoints.set(rpc.name, rpc);
      const call: Endpoint["call"] = async (method, ...rest) => {
        if (recorder.isStopped) return await forever;
        try {
          return await rpc.call(method, ...rest);
        } catch (error) {
          const kind = classifyError(error);
          countRpcError(recorder, {
            endpoint: rpc.name,
            method,
            kind,
            message: describeError(error),
          });
          throw error;
        }
      };
      return { ...rpc, call };
    },
  };
}

function countRpcError({ rpcErrors }: Recorder, error: object): void {
  const key = JSON.stringify(error);
  const count = (rpcErrors.get(key)?.count ?? 0) + 1;
  rpcErrors.delete(key);
  rpcErrors.set(key, { ...error, count });
  const [oldest = ""] = rpcErrors.keys();
  if (rpcErrors.size > rpcErrorsMax) rpcErrors.delete(oldest);
}

/** @param open opens the provider so that all its requests go through `send` */
export async function recordProvider(
  recorder: Recorder,
  { chainId, kms, contract, members, values, osImages }: Deployment,
  send: typeof fetch,
  open: (send: typeof fetch) => Promise<Provider>,
): Promise<Provider> {
  const { NODE_MEMORY_LIMIT: memoryLimit } = values;
  const memberCount = Object.keys(members).length;
  const plan: NonNullable<Recorder["plan"]> = {
    chainId,
    kms,
    contract,
    memberCount,
    memoryLimit,
    osImages,
  };
  recorder.plan = plan;
  recorder.secrets.addVariables(values);
  const recorded = recordFetch(recorder, recorder.replay ?? send);
  // The report needs a provider that still responds once the run is stopped. The run gets a second one, which then hangs.
  recorder.provider = await open(recorded);
  const provider = await open((...args) => (recorder.isStopped ? forever : recorded(...args)));
  return {
    ...provider,
    async offerCvm(app, placement) {
      Object.assign(plan, { contract: app.contract, sentFile: app.appCompose });
      const offer = await provider.offerCvm(app, placement);
      recorder.offeredHashes.add(offer.composeHash);
      return offer;
    },
    async offerUpdate(app, cvm) {
      plan.sentFile = app.appCompose;
      const hash = await provider.offerUpdate(app, cvm);
      recorder.offeredHashes.add(hash);
      return hash;
    },
    checkKeys(app, boots) {
      plan.kmsRoot = app.kmsRoot;
      return provider.checkKeys(app, boots);
    },
  };
}
