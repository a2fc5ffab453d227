/** The view of one deployment: its replicas, recent events and logs. */

import { change, read, readText } from "./api.js";
import { h, setAttribute, setText, syncList } from "./dom.js";
import { count, duration, errorMessage, formatTime, hostOf, plainOutput } from "./format.js";
import { memberName } from "./names.js";
import { liveTable } from "./table.js";

/** @import { Deployment, DeploymentEvent, Replica } from "../../browser/responses.ts" */
/** @import { DeploymentActions } from "./deploy.js" */
/** @import { Attributes, Component } from "./dom.js" */
/** @import { Confirmation } from "./confirmDialog.js" */
/** @import { Columns } from "./table.js" */

const eventsMax = 6;
const logsIntervalMs = 3_000;
/** @type {Record<string, string>} */
const tones = { healthy: "good", unhealthy: "bad", exited: "bad", lost: "bad", silent: "bad" };

/** @type {Columns<Replica & { done: boolean }>} */
const columns = {
  Member: ({ member }) => memberName(member),
  State: ({ state, exitCode, done }) => ({
    text: (done ? "done" : state) + (exitCode === null ? "" : `, exit code ${exitCode}`),
    tone: done ? "good" : tones[state],
  }),
  "Time in state": ({ sinceMs }) => duration(Date.now() - sinceMs),
  Restarts: ({ restarts }) => (restarts === 0 ? "–" : count(restarts)),
  URLs: { links: ({ urls }) => urls.map(({ url }) => ({ text: hostOf(url), href: url })) },
  Reason: ({ reason }) => reason ?? "–",
};

/**
 * `confirm`: asks for confirmation before the deployment is removed.
 * `onChange`: called once this page has changed it.
 *
 * @param {string} name
 * @param {DeploymentActions} actions
 * @returns {Component<{ deployment: Deployment, mayChange: boolean }>}
 */
export function deploymentView(name, { confirm, onChange }) {
  const state = h("span", { class: "badge" });
  const image = h("p", { class: "quiet hash" });
  const workload = h("p", { class: "quiet hash" });
  const [rollout, waiting] = [h("p", { class: "waiting" }), h("p", { class: "waiting" })];
  const replicas = liveTable({ title: `Replicas of ${name}`, columns, getKey: ({ id }) => id });
  const [controls, events, logs] = [
    deploymentControls(name, { confirm, onChange }),
    eventList(name),
    logView(name),
  ];
  const placement = placementList();
  const title = h("h2", { id: `deployment-${name}` }, name, " ", state);
  const head = h("div", { class: "head" }, title, controls.element);
  const below = h("div", { class: "columns two" }, events.element, logs.element);
  return {
    element: h(
      "section",
      { class: "opened", "aria-labelledby": `deployment-${name}` },
      ...[head, image, workload, rollout, waiting, replicas.element, placement.element, below],
    ),
    update({ deployment, mayChange }) {
      const [text, tone] = summarize(deployment);
      setText(state, text);
      setAttribute(state, "data-tone", tone);
      setText(image, describeImage(deployment));
      workload.hidden = !deployment.workload;
      setText(workload, deployment.workload ? `Uses the store as ${deployment.workload}` : "");
      setText(rollout, describeRollout(deployment));
      setText(waiting, deployment.waiting === null ? "" : `Waiting: ${deployment.waiting}`);
      replicas.show(
        deployment.replicas.map((replica) => ({ ...replica, done: isDone(replica, deployment) })),
      );
      controls.element.hidden = !mayChange;
      controls.update(deployment);
      placement.update(deployment);
      events.update(deployment);
      logs.update();
    },
  };
}

/**
 * Lists why the planner placed each replica on its member.
 *
 * @returns {Component<Deployment>}
 */
function placementList() {
  const list = h("ul");
  const element = h("details", {}, h("summary", {}, "Reasons for the placement"), list);
  /** @type {(replicas: readonly Replica[]) => void} */
  const show = syncList(
    list,
    ({ id }) => id,
    (replica) => ({
      element: h("li", {}, `${replica.id} at ${memberName(replica.member)}: ${replica.placement}`),
      update: () => undefined,
    }),
  );
  return {
    element,
    update({ replicas }) {
      const explained = replicas.filter(({ wanted, placement }) => wanted && placement);
      element.hidden = explained.length === 0;
      show(explained);
    },
  };
}

/** @param {Deployment} deployment */
function summarize(deployment) {
  const { healthy, replicas, spec } = deployment;
  const wanted = replicas.filter((replica) => replica.wanted);
  const done = wanted.filter((replica) => isDone(replica, deployment)).length;
  const text = [
    ...(healthy > 0 || done === 0 ? [`${count(healthy)} of ${count(spec.replicas)} healthy`] : []),
    ...(done > 0 ? [`${count(done)} of ${count(spec.replicas)} done`] : []),
  ].join(", ");
  if (healthy + done >= spec.replicas && describeRollout(deployment) === "") return [text, "good"];
  const isUnhealthy = wanted.some(
    (replica) => tones[replica.state] === "bad" && !isDone(replica, deployment),
  );
  return [text, isUnhealthy ? "bad" : "warn"];
}

/**
 * Whether the replica exited with code 0 and will not be restarted.
 *
 * @param {Replica} replica
 * @param {Deployment} deployment
 */
function isDone({ state, exitCode }, { spec }) {
  return state === "exited" && exitCode === 0 && spec.policy.restart !== "always";
}

/**
 * Counts replicas by generation, because healthy replicas of the previous generation would hide that a rollout is stuck.
 *
 * @param {Deployment} deployment
 */
function describeRollout({ replicas, generation, spec }) {
  const wanted = replicas.filter((replica) => replica.wanted);
  const newest = wanted.filter((replica) => replica.generation === generation).length;
  const previousCount = wanted.length - newest;
  if (previousCount === 0) return "";
  return `Replicas of the newest generation: ${count(newest)} of ${count(spec.replicas)}. Replicas of the previous generation: ${count(previousCount)}.`;
}

/** @param {Deployment} deployment */
function describeImage({ spec, image, waiting }) {
  if (image === null && waiting !== null) return spec.image;
  if (image === null) return `${spec.image}, resolving its digest`;
  return image === spec.image ? image : `${spec.image}, which is ${image}`;
}

/**
 * @param {string} name
 * @param {DeploymentActions} actions
 * @returns {Component<Deployment>}
 */
function deploymentControls(name, { confirm, onChange }) {
  const image = changeForm({
    title: "Image",
    verb: "Replace",
    input: { required: true, spellcheck: "false" },
    currentValue: ({ spec }) => spec.image,
    save: (input) => change("POST", "deploy", { name, image: input.value.trim() }),
    onChange,
  });
  const replicas = changeForm({
    title: "Replicas",
    verb: "Scale",
    input: { type: "number", min: 0, max: 100, required: true },
    currentValue: ({ spec }) => String(spec.replicas),
    save: (input) =>
      change("PATCH", `api/v1/deployments/${name}`, { replicas: input.valueAsNumber }),
    onChange,
  });
  const path = `api/v1/deployments/${name}`;
  /** @type {string | null} */
  let formerImage = null;
  let hasVolumes = false;
  /**
   * @param {string} verb
   * @param {() => Pick<Confirmation, "about" | "act">} getConfirmation
   */
  const confirmButton = (verb, getConfirmation) => {
    const click = () => confirm({ title: `${verb} ${name}?`, yes: verb, ...getConfirmation() });
    return h("button", { type: "button", click, "aria-label": `${verb} ${name}` }, verb);
  };
  const rollback = confirmButton("Roll back", () => ({
    about: `The deployment returns to ${formerImage} and that version's settings. The number of replicas is kept, and so is the front of each port that version had.`,
    act: () => change("POST", `${path}/rollback`).then(onChange),
  }));
  const remove = confirmButton("Remove", () => ({
    about: hasVolumes
      ? "Its containers are stopped. Its volumes and their data are kept."
      : "Its containers are stopped, and nothing is kept.",
    act: () => change("DELETE", path).then(onChange),
  }));
  const parts = [image.element, replicas.element, rollback, remove];
  return {
    element: h("div", { class: "tools" }, ...parts),
    update(deployment) {
      image.update(deployment);
      replicas.update(deployment);
      formerImage = deployment.formerImage;
      hasVolumes = (deployment.spec.volumes?.length ?? 0) > 0;
      rollback.hidden = formerImage === null;
    },
  };
}

/**
 * A form that changes a single setting of a deployment.
 *
 * @param {{ title: string, verb: string, input: Attributes, currentValue(deployment: Deployment): string, save(input: HTMLInputElement): Promise<unknown>, onChange(): void }} options
 * @returns {Component<Deployment>}
 */
function changeForm({ title, verb, input: attributes, currentValue, save, onChange }) {
  const input = h("input", attributes);
  const statusLine = h("span", { role: "status" });
  const label = h("label", {}, h("span", {}, title), input);
  const element = h("form", { submit }, statusLine, label, h("button", {}, verb));
  let displayedValue = "";

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    try {
      await save(input);
      setText(statusLine, "");
      onChange();
    } catch (error) {
      setText(statusLine, errorMessage(error));
    }
  }

  return {
    element,
    update(deployment) {
      const next = currentValue(deployment);
      // Do not overwrite what the user is typing.
      if (next !== displayedValue) input.value = next;
      displayedValue = next;
    },
  };
}

/**
 * The deployment's recent events, which are fetched again after each change.
 *
 * @param {string} name
 * @returns {Component<Deployment>}
 */
function eventList(name) {
  const list = h("ol", { class: "changes" });
  /** @type {(events: readonly ReturnType<typeof describeEvent>[]) => void} */
  const show = syncList(
    list,
    ({ key }) => key,
    ({ atMs, text }) => {
      const when = { class: "when", datetime: new Date(atMs).toISOString() };
      const element = h("li", {}, h("time", when, formatTime(atMs)), h("span", {}, text));
      return { element, update: () => undefined };
    },
  );
  let lastState = "";
  return {
    element: h("div", {}, h("h3", {}, "Recent events"), list),
    update({ changedMs, image, waiting, replicas }) {
      const states = replicas.map(({ id, state, sinceMs }) => [id, state, sinceMs]);
      const currentState = JSON.stringify([changedMs, image, waiting, states]);
      if (currentState === lastState) return;
      lastState = currentState;
      read(`deployments/${name}/events?consistency=local`).then(
        (/** @type {DeploymentEvent[]} */ all) =>
          show(all.slice(-eventsMax).reverse().map(describeEvent)),
        () => {
          lastState = "";
        },
      );
    },
  };
}

/** @param {DeploymentEvent} event */
function describeEvent(event) {
  const { atMs, replica, state, text } = event;
  const transition = state === null ? null : `${memberName(event.member ?? "")} ${state}`;
  const description = [transition, text].filter((part) => part !== null).join(": ");
  return { key: `${atMs} ${replica} ${description}`, atMs, text: description };
}

/**
 * Once its colours are dropped, a line of output could look like another replica's header.
 *
 * @param {string} line
 */
function plainLogLine(line) {
  if (line.startsWith("==>")) return line;
  return plainOutput(line).replace(/\n$/, "").replaceAll(/^==>/gm, " ==>");
}

/**
 * The logs are fetched only while the user has them open.
 *
 * @param {string} name
 */
function logView(name) {
  const text = h("pre", { tabindex: "0", role: "region", "aria-label": `Logs of ${name}` });
  const element = h("details", {}, h("summary", {}, "Recent logs"), text);
  let fetchedMs = Number.NEGATIVE_INFINITY;
  return {
    element,
    update() {
      if (!element.open || performance.now() - fetchedMs < logsIntervalMs) return;
      fetchedMs = performance.now();
      readText(`deployments/${name}/logs`).then(
        (logs) => setText(text, logs.split("\n").map(plainLogLine).join("\n")),
        (error) => setText(text, errorMessage(error)),
      );
    },
  };
}
