/** Reports on the node and all its services in one call. Each service is queried with the caller's permissions. */
import { setTimeout as pause } from "node:timers/promises";
import type { Context } from "hono";
import type { Summary } from "../../framework/summary.ts";
import { explainNullFields } from "../../runtime/report/live.ts";
import { jsonResponse } from "../message/response.ts";
import type { Bindings, Endpoint } from "./endpoint.ts";

type FetchHandler = (request: Request, env: Bindings["Bindings"]) => Response | Promise<Response>;
type ServiceFigures = {
  readonly name: string;
  readonly figures: unknown;
  readonly reason?: string;
};

/**
 * Timeout for the services' figures. Some services query all members, and an unresponsive member must not delay the
 * other services.
 */
const timeoutMs = 2_000;

/** @param dispatch the app's own handler for requests */
export function summaryRoute(summaries: readonly Summary[], dispatch: FetchHandler): Endpoint {
  async function fetchFigures(
    { name, path, aggregate: sum }: Summary,
    { req, env }: Context<Bindings>,
  ): Promise<ServiceFigures> {
    const request = new Request(new URL(path, req.url), { headers: req.raw.headers });
    const response = await dispatch(request, env);
    const body: unknown = await response.json();
    if (response.ok) return { name, figures: sum === undefined ? body : sum(body as never) };
    const { code, detail } = body as { readonly code: string; readonly detail?: string };
    const reason =
      code === "request.unknownPath" ? "the service is not enabled on this node" : (detail ?? code);
    return { name, figures: null, reason };
  }

  return {
    method: "GET",
    path: "/summary",
    about:
      "the console's data and each service's figures, with the reason for each part that is null",
    async handle({ service }, context) {
      const timeout = pause(timeoutMs, `no response within ${timeoutMs} ms`, { ref: false });
      const serviceFigures = await Promise.all(
        summaries.map((summary) =>
          Promise.race([
            fetchFigures(summary, context),
            timeout.then(
              (reason): ServiceFigures => ({ name: summary.name, figures: null, reason }),
            ),
          ]),
        ),
      );
      const report = service.live();
      const reasons = serviceFigures.map(({ name, reason }) => [name, reason]);
      return jsonResponse({
        ...report,
        services: Object.fromEntries(serviceFigures.map(({ name, figures }) => [name, figures])),
        reasons: { ...explainNullFields(report), ...Object.fromEntries(reasons) },
      });
    },
  };
}
