/** Opens Phala Cloud's API through its own client library, and turns the library's errors into sentences. */
import type * as Library from "@phala/cloud";
import { z } from "zod";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";

export type PhalaApi = {
  readonly library: typeof Library;
  /** @param action completes "Phala Cloud cannot …" */
  call<Value>(action: string, request: (client: Client) => Promise<Value>): Promise<Value>;
};

type Client = Library.BaseClient<"2026-01-21">;

const requestTimeoutMs = 120_000;
const detailLengthMax = 300;

/** @throws UsageError without an API key, or without the library */
export async function openPhalaApi(environment: NodeJS.ProcessEnv): Promise<PhalaApi> {
  const { PHALA_CLOUD_API_KEY: apiKey = "", PHALA_CLOUD_API_PREFIX: baseURL = "" } = environment;
  if (!/^[!-~]+$/.test(apiKey)) {
    const found =
      apiKey === "" ? "is not set" : "has a space, a line break or another unusual character";
    throw new UsageError(
      `PHALA_CLOUD_API_KEY ${found}: expected an API key from the settings of Phala Cloud; --rehearse needs none`,
    );
  }
  const library = await import("@phala/cloud").catch((cause: unknown) => {
    const message = "--phala needs Phala's client library: run `npm install @phala/cloud@0.2.9`";
    throw new UsageError(message, { cause });
  });
  const client = library.createBaseClient({
    apiKey,
    version: "2026-01-21",
    timeout: requestTimeoutMs,
    ...(baseURL === "" ? {} : { baseURL }),
  });
  return {
    library,
    call: (action, request) =>
      request(client).catch((cause: unknown) => {
        throw new Error(`Phala Cloud cannot ${action}: ${describeApiError(library, cause)}`, {
          cause,
        });
      }),
  };
}

const issuesSchema = z.object({
  issues: z.array(z.object({ path: z.array(z.unknown()), message: z.string() })),
});

function describeApiError({ PhalaCloudError }: typeof Library, error: unknown): string {
  const [issue] = issuesSchema.safeParse(error).data?.issues ?? [];
  if (issue !== undefined)
    return `unexpected data at ${issue.path.join(".") || "the top level"}: ${issue.message}`;
  if (!(error instanceof PhalaCloudError) || error.status === 0) return describeError(error);
  const remedy = error.status === 401 ? "; check PHALA_CLOUD_API_KEY" : "";
  return `status ${error.status}, ${error.message.slice(0, detailLengthMax)}${remedy}`;
}

const preconditionSchema = z.object({
  status: z.literal(465),
  detail: z.object({ details: z.array(z.object({ field: z.string(), value: z.unknown() })) }),
});

/** With status 465 the API asks for the contract's permission first, and hands out a token for the second request. */
export function readCommitToken(error: unknown): string | null {
  const { details = [] } = preconditionSchema.safeParse(error).data?.detail ?? {};
  const token = details.find(({ field }) => field === "commit_token")?.value;
  return typeof token === "string" ? token : null;
}
