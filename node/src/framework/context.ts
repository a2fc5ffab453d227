/** The context of a command: its place in the log, the service's own tables, and ways to start timers and effects. */
import type { Place } from "../stateMachine/transaction.ts";
import { type Bytes, bytesOf, only } from "../store/bytes.ts";
import type { AnyService } from "./anyService.ts";
import type { Cluster } from "./declarations.ts";
import type { Draft } from "./draft.ts";
import { type Duty, dutyAt, newDuty } from "./duties.ts";
import type { Effect, Timer } from "./service.ts";
import { placeOf, rowsOf, singleOf, type WritableCells } from "./tables.ts";

type Host = {
  readonly leader: () => string | null;
  readonly cluster: () => Cluster;
};

export function contextOf(
  service: AnyService,
  { draft, place }: { readonly draft: Draft; readonly place: Place },
  host: Host,
): object {
  let duties = 0;
  const remember = (duty: Omit<Duty, "id">): string => {
    duties += 1;
    return newDuty(draft, duty, `${digits(place.index, 16)}-${digits(duties, 6)}`);
  };
  const context = {
    now: place.timeMs,
    index: place.index,
    term: place.term,
    leader: host.leader(),
    cluster: host.cluster(),
    run: <Input>({ effect, schema }: Effect<Input>, input: Input) =>
      remember({
        kind: "effect",
        service: service.name,
        name: effect,
        input: schema.parse(input),
        dueMs: 0,
      }),
    at: <Input>(
      timeMs: number,
      { service: definition, timer, schema }: Timer<Input>,
      input: Input,
    ) =>
      remember({
        kind: "timer",
        service: definition,
        name: timer,
        input: schema.parse(input),
        dueMs: timeMs,
      }),
    attempt: <Result>(part: () => Result) => draft.attempt(part),
    cancel(id: string) {
      const duty = dutyAt(draft, "timer", id);
      if (duty?.service !== service.name) return false;
      draft.delete("system", only(duty.key));
      return true;
    },
  };
  return Object.assign(context, fieldsOn(service, cellsOf(draft)));
}

/** Pads numbers to one length, so that their texts sort like the numbers. */
const digits = (value: number, length: number) => String(value).padStart(length, "0");

export function fieldsOn({ name, fields }: AnyService, cells: WritableCells): object {
  const entries = Object.entries(fields).map(([field, declared]) => {
    const place = placeOf(name, field, declared);
    const on = declared.kind === "table" ? rowsOf : singleOf;
    return [field, on(place, declared, cells)] as const;
  });
  return Object.fromEntries(entries);
}

function cellsOf(draft: Draft): WritableCells {
  return {
    get: (key) => draft.get("data", key)?.value ?? null,
    page(interval, most) {
      const page: { key: Bytes; value: Bytes }[] = [];
      draft.visit("data", interval, ({ key, value }) => {
        return page.push({ key, value: value ?? bytesOf("") }) < most;
      });
      return page;
    },
    put: (key, value) => draft.put("data", key, value),
    delete: (key) => draft.delete("data", only(key)) > 0,
  };
}
