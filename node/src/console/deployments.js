/** The Deployments tab: replicas, their health and recent events, and controls for users who may change it. */

import { ApiError, query, read } from "./api.js";
import { confirmDialog } from "./confirmDialog.js";
import { deployForm } from "./deploy.js";
import { deploymentView } from "./deployment.js";
import { h, setText, syncList } from "./dom.js";
import { errorMessage } from "./format.js";
import { machineList } from "./machines.js";
import { onSession } from "./session.js";

/** @import { Deployment, Machine, Member } from "../../browser/responses.ts" */
/** @import { View } from "./dom.js" */

/** @returns {View} */
export function deployments() {
  const problem = h("p", { class: "problem", role: "status" });
  const content = contentView({ onChange: load });
  const title = h("h1", { class: "plain" }, "Deployments");
  const element = h("div", {}, title, problem, content.element);
  /** @type {readonly Member[]} */
  let members = [];
  let mayChange = true;
  /** False once a read was denied. Polling stops then, because it would be denied again. */
  let mayRead = true;
  let isLoading = false;

  async function load() {
    // Only members' machines are shown.
    if (isLoading || members.length === 0) return;
    isLoading = true;
    try {
      /** @type {[Deployment[], Machine[]]} */
      const [all, machines] = await Promise.all([
        read("deployments?consistency=local"),
        read("machines?consistency=local"),
      ]);
      content.show({ all, machines, members, mayChange });
      setText(problem, "");
    } catch (error) {
      mayRead = !isDenial(error);
      content.element.hidden = !mayRead;
      setText(
        problem,
        error instanceof ApiError && error.status === 401
          ? "Permissions are on: sign in."
          : errorMessage(error),
      );
    }
    isLoading = false;
  }

  async function open() {
    mayRead = true;
    mayChange = await checkWritePermission();
    await load();
  }

  onSession(() => element.hidden || open());
  return {
    element,
    open: open,
    /** Called once a second. */
    update(report) {
      members = report.members ?? [];
      if (mayRead && !(element.hidden || document.hidden)) void load();
    },
  };
}

/** @param {unknown} error */
const isDenial = (error) => error instanceof ApiError && [401, 403].includes(error.status);

/** Checks the permission with a write request that has no effect. */
function checkWritePermission() {
  const noOpSpec = { image: "any", replicas: 0 };
  return query("api/v1/deployments/any/plan", noOpSpec).then(
    () => true,
    (error) => !isDenial(error),
  );
}

const readOnlyText =
  'You have read-only access. Changes need write permission for "dstack-cluster/deployments".';

/** @param {{ onChange(): void }} options */
function contentView({ onChange }) {
  const hint = h("p");
  const readOnlyNotice = h("p", { class: "quiet" }, readOnlyText);
  const { element: dialog, confirm } = confirmDialog();
  const form = deployForm({ confirm, onChange });
  const list = h("div");
  /** @type {(items: readonly { deployment: Deployment, mayChange: boolean }[]) => void} */
  const show = syncList(
    list,
    ({ deployment }) => deployment.name,
    ({ deployment }) => deploymentView(deployment.name, { confirm, onChange }),
  );
  const machineTable = machineList();
  const parts = [readOnlyNotice, form.element, list, machineTable.element];
  const element = h("div", { hidden: "" }, hint, ...parts, dialog);
  return {
    element,
    /** @param {{ all: readonly Deployment[], machines: readonly Machine[], members: readonly Member[], mayChange: boolean }} data */
    show({ all, machines, members, mayChange }) {
      const memberMachines = members.flatMap(
        ({ wallet }) => machines.find(({ member }) => member === wallet) ?? [],
      );
      const canRun = memberMachines.some(({ capacity, sealed }) => capacity !== null || sealed);
      const isUnconfigured = all.length === 0 && !canRun;
      element.hidden = false;
      for (const part of parts) part.hidden = isUnconfigured;
      setText(hint, isUnconfigured ? setupHint(memberMachines) : "");
      if (isUnconfigured) return;
      readOnlyNotice.hidden = mayChange;
      form.element.hidden = !mayChange;
      show(all.map((deployment) => ({ deployment, mayChange })));
      machineTable.show(memberMachines, all);
    },
  };
}

/** @param {readonly Machine[]} machines */
function setupHint(machines) {
  const reasons = [...new Set(machines.flatMap(({ reason }) => reason ?? []))];
  const reasonSuffix = reasons.length === 0 ? "" : `: ${reasons.join("; ")}`;
  const [option, project] = document.body.dataset.localCluster?.split(" ") ?? [];
  const remedy =
    option === "--compose"
      ? `Run this in the cluster's folder: docker compose -p ${project} -f compose.yaml -f compose/workloads.yaml up --wait`
      : "Start the nodes with DOCKER_SOCKET=/var/run/docker.sock.";
  return `No member can run containers${reasonSuffix}. ${remedy}`;
}
