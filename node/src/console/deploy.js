/** The form for a new deployment: an image alone, or a whole specification. */

import { change } from "./api.js";
import { h, setText } from "./dom.js";
import { errorMessage } from "./format.js";
import { sourceLink } from "./source.js";

/** @import { Confirmation } from "./confirmDialog.js" */

/**
 * @typedef {{ confirm(confirmation: Confirmation): void, onChange(): void }} DeploymentActions
 */

const example =
  '{"name": "web", "health": {"kind": "http", "port": 8080}, "env": {"LEVEL": "info"}}';

/**
 * `confirm`: asks for confirmation if a deployment of that name exists.
 * `onChange`: called once the request was sent.
 *
 * @param {DeploymentActions} actions
 */
export function deployForm({ confirm, onChange }) {
  const image = h("input", { required: true, spellcheck: "false", placeholder: "nginx:1.29" });
  const replicas = h("input", { type: "number", min: 0, max: 100, placeholder: "1" });
  const port = h("input", { type: "number", min: 1, max: 65_535, placeholder: "none" });
  const extraFields = h("textarea", { rows: 4, spellcheck: "false", placeholder: example });
  const statusLine = h("p", { role: "status" });
  const send = h("button", { class: "main" }, "Deploy");
  const fields = Object.entries({ Image: image, Replicas: replicas, Port: port });
  const extraSection = h(
    "details",
    {},
    h("summary", {}, "More, as JSON"),
    h("label", {}, "As ", sourceLink("docs", "POST /deploy"), " accepts it", extraFields),
  );
  const element = h(
    "form",
    { class: "deploy", submit, "aria-label": "Deploy" },
    ...fields.map(([name, input]) => h("label", {}, name, input)),
    send,
    extraSection,
    statusLine,
  );

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    setText(statusLine, "");
    send.disabled = true;
    try {
      const request = readForm();
      await change("POST", "api/v1/deployments", request).then(
        () => onSubmitted(request),
        (error) => {
          if (error.code !== "deployment.exists") throw error;
          confirmReplacement(request);
        },
      );
    } catch (error) {
      setText(statusLine, errorMessage(error));
    }
    send.disabled = false;
  }

  /** Empty fields are not sent: they get their default, or keep their value. */
  function readForm() {
    const request = {
      image: image.value.trim(),
      ...(replicas.value === "" ? {} : { replicas: replicas.valueAsNumber }),
      ...(port.value === "" ? {} : { ports: [{ port: port.valueAsNumber }] }),
      ...parseExtraFields(extraFields.value),
    };
    return { name: deriveName(request.image), ...request };
  }

  /** @param {{ name: string }} request */
  function confirmReplacement(request) {
    confirm({
      title: `${request.name} already exists. Replace its image?`,
      about: "Settings that you left empty keep their values.",
      yes: "Replace",
      async act() {
        await change("POST", "deploy", request);
        onSubmitted(request);
      },
    });
  }

  /** @param {{ name: string }} request */
  function onSubmitted({ name }) {
    setText(statusLine, `Submitted ${name}.`);
    element.reset();
    extraSection.open = false;
    onChange();
  }

  return { element };
}

/**
 * The name that `POST /deploy` gives: `web-shop` for `registry.example/team/web-shop:1.2`.
 *
 * @param {string} image
 */
function deriveName(image) {
  const [last] = image.slice(image.lastIndexOf("/") + 1).split(/[:@]/);
  const name = last.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  return /^[a-z]/.test(name) ? name.slice(0, 40).replace(/-$/, "") : "app";
}

/**
 * @param {string} text
 * @returns {object}
 */
function parseExtraFields(text) {
  if (text.trim() === "") return {};
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`Expected JSON, such as ${example}: ${errorMessage(error)}`);
  }
}
