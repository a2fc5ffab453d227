/** Makes sealed calls step by step, so that a test can stand where the gateway does. */
import { hexToBytes } from "@noble/hashes/utils.js";
import { type SealedCall, sealCall } from "../../node/src/sealed/call.ts";
import { type KeyConfig, readKeyConfig } from "../../node/src/sealed/encapsulation.ts";
import { type SealedOffer, ticketField } from "../../node/src/sealed/keyStatement.ts";

type Offer = KeyConfig & { readonly ticket: string };
type Content = {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
};

/** @param url a member's public port */
export async function fetchSealedKey(url: string): Promise<Offer> {
  const { config, ticket } = (await (await fetch(`${url}/sealed`)).json()) as SealedOffer;
  return { ...readKeyConfig(hexToBytes(config)), ticket };
}

/** @param route such as `GET /notes` */
export function sealRoute(key: Offer, route: string, content: Content = {}): Promise<SealedCall> {
  const [method = "", path = ""] = route.split(" ");
  const fields = Object.entries({ [ticketField]: key.ticket, ...content.headers });
  return sealCall(key, { method, path, fields, body: new TextEncoder().encode(content.body) });
}

export function postSealed(url: string, body: Uint8Array<ArrayBuffer>): Promise<Response> {
  return fetch(`${url}/sealed`, { method: "POST", body });
}

/** @returns the response inside the seal */
export async function callSealed(url: string, route: string, content?: Content): Promise<Response> {
  const { sealed, openResponse } = await sealRoute(await fetchSealedKey(url), route, content);
  const outer = await postSealed(url, sealed);
  if (!outer.ok || outer.body === null) throw new Error(`${route}: ${await outer.text()}`);
  return await openResponse(outer.body);
}
