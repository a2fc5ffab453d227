import options from "./cluster.json" with { type: "json" };
import { openCluster, wallet } from "./dstack-cluster.js";

addEventListener("unhandledrejection", ({ reason }) => notice.replaceChildren(reason.message));
const cluster = await openCluster(options);
const { call } = cluster.service();
const amount = () => ether.valueAsNumber.toFixed(6).padStart(11, "0");
const send = (payment) => ethereum.request({ method: "eth_sendTransaction", params: [payment] });
const end = () => Date.now() + Math.round(minutes.value * 60_000);
const offer = () => ({ title: item.value, price: amount(), endsMs: end() });

function describe({ title, price, endsMs, isOpen, winner = "nobody", amount }) {
  const state = isOpen ? `ends ${new Date(endsMs).toLocaleString()}` : `won by ${winner}`;
  return `${title}: ${Number(price)} ether, ${state}${amount ? `, my bid ${Number(amount)}` : ""}`;
}

async function show(action, cursor) {
  notice.textContent = "Please wait…";
  const [id, result] = [lots.value, await action];
  if (cluster.caller) account.textContent = `${cluster.caller} has ${await call("GET /me")} ether`;
  const { rows, next } = await call(list.value, { query: { cursor } });
  lots.replaceChildren(...rows.map(({ id, row }) => new Option(describe(row), id)));
  Object.assign(more, { disabled: next === null, onclick: () => show(null, next) });
  notice.textContent = result?.proof ? `${id} ${result.proof}` : "Done";
}

enter.onclick = () => show(wallet().then(cluster.signIn));
deposit.onclick = () => show(call("GET /me/deposit", { query: { amount: amount() } }).then(send));
out.onclick = () => show(call("DELETE /me/deposit"));
sell.onclick = () => show(call("POST /lots", { body: offer() }));
bid.onclick = () => show(call("PUT /me/bids/:id", { params: { id: lots.value }, body: amount() }));
prove.onclick = () => show(call("GET /sales/:id", { params: { id: lots.value } }));
refresh.onclick = list.onchange = () => show();
void show();
