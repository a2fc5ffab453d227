/** The tenants' services: a private vault, a shop whose webhook is dead, and a catalog with a guarded table. */
import type { AnyService } from "../../../../node/src/framework/anyService.ts";
import { service, table, value, z } from "../../../../node/src/framework/service.ts";
import { mark } from "./marks.ts";

export type Evaluation = { readonly name: string; readonly pin: string; readonly isRight: boolean };

export type VaultOptions = {
  /** The vault's earlier release lacks the route for users, and the effect that reports a wrong guess. */
  readonly isCurrent: boolean;
  /** Called whenever a guess is compared, whatever becomes of the command's writes. */
  readonly onEvaluate: (evaluation: Evaluation) => void;
};

export const triesMax = 3;
export const timerMark = mark("timer");

/** A time limit would need a real thread. */
const options = { endsSurely: true };
const takesText = { open: true, body: z.string() };
const yearMs = 365 * 86_400_000;
/** Each round replaces the secret in a box, so the vault stays small. A deposit that arrives late changes nothing. */
const guess = z.object({ box: z.string(), round: z.int(), pin: z.string() });
const deposit = guess.extend({ secret: z.string() });

/** It compares before it writes, and writes nothing for the right PIN. So it is safe only if no write can be made to fail. */
export function createVault({ isCurrent, onEvaluate }: VaultOptions): AnyService {
  const fields = {
    boxes: table(deposit.extend({ timer: z.string() }), { private: true }),
    misses: table(z.array(z.string()), { private: true }),
    ledger: value(z.array(z.int()), { private: true }),
    settings: table(z.string()),
  };
  const vault = service("vault", fields, options);
  const expire = vault.timer("expire", z.string(), () => undefined);
  const notify = vault.effect("notify", z.string(), deliverAtSecondAttempt);
  const confirm = vault.timer("confirm", z.string(), (c) => void c.run(notify, c.input));
  const alert = isCurrent ? vault.effect("alert", z.string(), deliverAtSecondAttempt) : null;

  vault.command("POST /deposit", { open: true, body: deposit }, (c) => {
    const { box, round, secret } = c.body;
    const before = c.boxes.get(box);
    if (before !== undefined && before.round >= round) return;
    if (before !== undefined) c.cancel(before.timer);
    c.misses.delete(box);
    c.boxes.set(box, { ...c.body, timer: c.at(c.now + yearMs, expire, timerMark) });
    c.at(c.now + 200, confirm, secret);
  });

  for (const route of ["POST /guess", "POST /guess-as-user"] as const) {
    if (!isCurrent && route === "POST /guess-as-user") continue;
    vault.command(route, { open: route === "POST /guess", body: guess }, (c) => {
      const { box, round, pin } = c.body;
      const stored = c.boxes.get(box);
      if (stored?.round !== round) return c.refuse(404, "vault.unknown");
      const misses = c.misses.get(box) ?? [];
      if (misses.length >= triesMax) return c.refuse(403, "vault.locked");
      onEvaluate({ name: `${box}/${round}`, pin, isRight: pin === stored.pin });
      if (pin === stored.pin) return { secret: stored.secret };
      c.misses.set(box, [...misses, pin]);
      if (alert !== null) c.run(alert, pin);
      return { triesLeft: triesMax - misses.length - 1 };
    });
  }

  vault.command("POST /ledger", { open: true, body: z.int() }, (c) => {
    const ledger = [...(c.ledger.get() ?? []), c.body];
    c.ledger.set(ledger);
    return ledger;
  });

  vault.command("POST /fail", { open: true }, () => {
    throw new Error(`cannot handle ${mark("row")}`);
  });
  return vault;
}

async function deliverAtSecondAttempt(
  text: string,
  { attempt }: { readonly attempt: number },
): Promise<string> {
  if (attempt === 1) throw new Error(`cannot deliver ${text}`);
  return text;
}

export function createShop(): AnyService {
  const shop = service("shop", {}, options);
  const webhook = shop.effect("webhook", z.string(), () =>
    Promise.reject(new Error("the webhook is down")),
  );
  const remind = shop.timer("remind", z.string(), () => undefined);
  shop.command("POST /orders", takesText, (c) => void c.run(webhook, c.body));
  shop.command("POST /reminders", takesText, (c) => void c.at(c.now + yearMs, remind, c.body));
  return shop;
}

export function createCatalog(): AnyService {
  const catalog = service("catalog", { prices: table(z.string()) }, options);
  catalog.command("POST /prices", takesText, (c) => void c.prices.set(String(c.index), c.body));
  return catalog;
}
