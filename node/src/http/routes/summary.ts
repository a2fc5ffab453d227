/** The node and all its services in one call. Each service is asked as the caller would ask it, with its permissions. */
import { setTimeout as pause } from "node:timers/promises";
import type { Context } from "hono";
import type { Summary } from "../../framework/summary.ts";
import { explainNullFields } from "../../runtime/report/live.ts";
import { answerJson } from "../message/answer.ts";
import type { Bindings, Endpoint } from "./endpoint.ts";

type AnswerRequest = (request: Request, env: Bindings["Bindings"]) => Response | Promise<Response>;
type Part = { readonly name: string; readonly figures: unknown; readonly reason?: string };

/** Some services ask all members, and a silent one must not hold up the rest. */
const waitMs = 2_000;

/** @param answer the app's own handler for requests */
export function summaryRoute(summaries: readonly Summary[], answer: AnswerRequest): Endpoint {
  async function read(
    { name, path, sum }: Summary,
    { req, env }: Context<Bindings>,
  ): Promise<Part> {
    const request = new Request(new URL(path, req.url), { headers: req.raw.headers });
    const response = await answer(request, env);
    const body: unknown = await response.json();
    if (response.ok) return { name, figures: sum === undefined ? body : sum(body as never) };
    const { code, detail } = body as { readonly code: string; readonly detail?: string };
    const reason = code === "request.unknownPath" ? "it does not run here" : (detail ?? code);
    return { name, figures: null, reason };
  }

  return {
    method: "GET",
    path: "/summary",
    about:
      "the console's data and each service's figures, with the reason for each part that is null",
    async handle({ service }, context) {
      const late = pause(waitMs, `no answer within ${waitMs} ms`, { ref: false });
      const parts = await Promise.all(
        summaries.map((summary) =>
          Promise.race([
            read(summary, context),
            late.then((reason): Part => ({ name: summary.name, figures: null, reason })),
          ]),
        ),
      );
      const report = service.live();
      const reasons = parts.map(({ name, reason }) => [name, reason]);
      return answerJson({
        ...report,
        services: Object.fromEntries(parts.map(({ name, figures }) => [name, figures])),
        reasons: { ...explainNullFields(report), ...Object.fromEntries(reasons) },
      });
    },
  };
}
