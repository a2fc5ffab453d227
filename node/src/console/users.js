/** The Users tab: people, wallets and workloads with their roles, and what each role permits. */
import { ApiError, isDenial } from "./api.js";
import { field, pager } from "./controls.js";
import { h, panel, setText } from "./dom.js";
import { callEtcd, requireSignIn } from "./etcd.js";
import { livePage } from "./livePage.js";
import { describePermissions } from "./permissions.js";
import { userName } from "./session.js";
import { liveTable } from "./table.js";

/** @import { Grant, Permission } from "../../browser/responses.ts" */
/** @import { View } from "./dom.js" */
/** @import { Columns } from "./table.js" */

/**
 * @typedef {{ name: string, roles: readonly string[], contractRoles: readonly string[] }} User `roles` includes `contractRoles`.
 * @typedef {{ name: string, permissions: readonly Permission[] | null }} Role `permissions` is null if the store lacks the role.
 */

/** The user of the programs in the members' own CVMs. It exists without being added. */
const ownApp = "members/app";

/** @type {Columns<User>} */
const userColumns = {
  User: ({ name }) => name,
  "Signs in with": ({ name }) => describeMethod(name),
  Roles: { links: (user) => describeRoles(user).map((text) => ({ text })) },
};

/** @type {Columns<Role>} */
const roleColumns = {
  Role: ({ name }) => name,
  Permissions: {
    links: ({ name, permissions }) =>
      describePermissions(name, permissions).map((text) => ({ text })),
  },
};

/** @returns {View} */
export function users() {
  const reload = () => page.open();
  const state = h("p", { class: "ways" });
  const search = field({ label: "Name contains", hint: "Any", action: "Find", submit: find });
  const userList = pagedList("Users and workloads", userColumns, reload);
  const roleList = pagedList("Roles", roleColumns, reload);
  const tools = h("div", { class: "tools" }, search.element);
  const parts = [state, tools, userList.element, roleList.element];
  const content = h("div", { class: "lists users", hidden: "" }, ...parts);
  /** @type {readonly Grant[]} */
  let grants = [];
  let haveGrantsChanged = false;
  let filter = "";

  /** @param {string} text */
  function find(text) {
    filter = text.trim().toLowerCase();
    void reload();
  }

  async function refresh() {
    haveGrantsChanged = false;
    try {
      const isEnabled = await requireSignIn("users and roles");
      const names = await listNames(grants, isEnabled);
      /** @param {string} name */
      const matches = (name) => name.toLowerCase().includes(filter);
      await Promise.all([
        userList.load(names.users.filter(matches), (name) => readUser(name, grants)),
        roleList.load(names.roles.filter(matches), (name) => readRole(name, names.storedRoles)),
      ]);
      setText(state, describeState(isEnabled, names.storedRoles !== null));
      content.hidden = false;
    } catch (error) {
      content.hidden = true;
      throw error;
    }
  }

  const hasChanged = () => haveGrantsChanged;
  const page = livePage({ title: "Users", parts: [content], refresh, hasChanged, everyMs: 10_000 });
  return {
    ...page,
    update({ contract }) {
      const reported = contract?.grants ?? grants;
      haveGrantsChanged ||= JSON.stringify(reported) !== JSON.stringify(grants);
      grants = reported;
      page.update();
    },
  };
}

/**
 * @template {{ name: string }} Item
 * @param {string} title
 * @param {Columns<Item>} columns
 * @param {() => unknown} reload
 */
function pagedList(title, columns, reload) {
  const table = liveTable({ title, columns, getKey: ({ name }) => name });
  const pages = pager(reload);
  const none = h("p", { class: "quiet" }, "None.");
  return {
    element: panel(title, none, table.element, pages.element),
    /**
     * @param {readonly string[]} names
     * @param {(name: string) => Promise<Item>} read
     */
    async load(names, read) {
      table.show(await Promise.all(pages.select(names).map(read)));
      none.hidden = names.length > 0;
    },
  };
}

/**
 * etcd's lists have only what was added to the store. The contract and the members' configuration add to them.
 *
 * @param {readonly Grant[]} grants
 * @param {boolean} isEnabled
 */
async function listNames(grants, isEnabled) {
  try {
    const { users: stored = [] } = await callEtcd("auth/user/list", {});
    const { roles = [] } = await callEtcd("auth/role/list", {});
    const root = isEnabled ? ["root"] : [];
    return {
      users: [...new Set([...root, ...stored, ...grants.map(({ user }) => user), ownApp])],
      roles: [...new Set(["root", ...roles, ...grants.map(({ role }) => role)])],
      storedRoles: roles,
    };
  } catch (error) {
    const name = userName();
    if (!isDenial(error) || name === null) throw error;
    const { roles } = await readUser(name, grants);
    return { users: [name], roles: [...new Set(roles)], storedRoles: null };
  }
}

/**
 * @param {string} name
 * @param {readonly Grant[]} grants
 * @returns {Promise<User>}
 */
async function readUser(name, grants) {
  const response = await callEtcd("auth/user/get", { name }).catch(nullIfMissing);
  const contractRoles = grants.filter(({ user }) => user === name).map(({ role }) => role);
  return { name, roles: response?.roles ?? [], contractRoles };
}

/**
 * @param {string} name
 * @param {readonly string[] | null} storedRoles null if the user may not list them
 * @returns {Promise<Role>}
 */
async function readRole(name, storedRoles) {
  if (storedRoles?.includes(name) === false) return { name, permissions: null };
  const response = await callEtcd("auth/role/get", { role: name }).catch(nullIfMissing);
  return { name, permissions: response === null ? null : (response.perm ?? []) };
}

/** @param {unknown} error */
function nullIfMissing(error) {
  if (error instanceof ApiError && error.message.endsWith("name not found")) return null;
  throw error;
}

/**
 * @param {boolean} isEnabled
 * @param {boolean} isComplete
 */
function describeState(isEnabled, isComplete) {
  if (!isEnabled)
    return "Permissions are off: anyone who can reach a node has full access. These roles apply once permissions are on.";
  return isComplete ? "Permissions are on." : "Permissions are on. Only root sees the other users.";
}

/** @param {string} name */
function describeMethod(name) {
  if (/^0x[0-9a-f]{40}$/i.test(name)) return "wallet";
  const isWorkload = name === ownApp || /^[0-9a-f]{40}\/[0-9a-f]{64}$/i.test(name);
  return isWorkload ? "quote (a workload)" : "password or certificate";
}

/** @param {User} user */
function describeRoles({ name, roles, contractRoles }) {
  const described = [...new Set(roles)].map((role) =>
    contractRoles.includes(role) ? `${role}, from the contract` : role,
  );
  if (name === ownApp) return [...described, `may always read and write /${ownApp}/*`];
  return described.length === 0 ? ["none"] : described;
}
