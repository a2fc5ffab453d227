/** The process of the load generator. It executes the requests of `generator.ts`, and ends with its parent. */
import { isDeepStrictEqual } from "node:util";
import { describeError } from "../../../lib/failure.ts";
import { type Clients, type Limits, openClients, type Tally, type Targets } from "./clients.ts";
import type { Load } from "./rows.ts";

export type GeneratorRequest = {
  /** Each system keeps its connections while its load and its targets stay the same. */
  readonly system: string;
  readonly load: Load;
  readonly targets: Targets;
  readonly limits: Limits;
};
export type GeneratorResponse = Tally | { readonly error: string };

const opened = new Map<string, { readonly purpose: object; readonly clients: Clients }>();

process.on("disconnect", () => process.exit(0));
process.on("message", (request: GeneratorRequest) => {
  void execute(request)
    .catch((error: unknown) => ({ error: describeError(error) }))
    .then((response: GeneratorResponse) => process.send?.(response));
});

async function execute({ system, limits, ...purpose }: GeneratorRequest): Promise<Tally> {
  const previous = opened.get(system);
  if (previous?.clients.isOpen() && isDeepStrictEqual(previous.purpose, purpose))
    return previous.clients.run(limits);
  previous?.clients.close();
  const clients = await openClients(purpose.load, purpose.targets);
  opened.set(system, { purpose, clients });
  return clients.run(limits);
}
