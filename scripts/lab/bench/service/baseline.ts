/**
 * The writes and reads of `seats.ts`, as an ordinary web server in front of etcd. It gets etcd's URL from its parent,
 * responds with its own port, and ends with its parent.
 */
import { once } from "node:events";
import { serve } from "@hono/node-server";
import { Etcd3 } from "etcd3";
import { Hono } from "hono";
import { z } from "zod";
import { host } from "../../../clusterAccess/ports.ts";

const reservation = z.object({ guest: z.string().min(1).max(100) });
const reservations = z.record(z.string(), reservation);

process.on("disconnect", () => process.exit(0));
const [etcdUrl] = await once(process, "message");
const etcd = new Etcd3({ hosts: etcdUrl });

const app = new Hono()
  .post("/seats", async (c) => {
    const rows = Object.entries(reservations.parse(await c.req.json()));
    const puts = rows.map(([seat, row]) => etcd.put(`seats/${seat}`).value(JSON.stringify(row)));
    await etcd.kv.txn({ success: await Promise.all(puts.map((put) => put.op())) });
    return c.json(rows.length);
  })
  .put("/seats/:seat", async (c) => {
    const row = reservation.parse(await c.req.json());
    await etcd.put(`seats/${c.req.param("seat")}`).value(JSON.stringify(row));
    return c.json(row);
  })
  .get("/seats/:seat", async (c) => {
    const row = await etcd.get(`seats/${c.req.param("seat")}`).json();
    return row === null ? c.notFound() : c.json(reservation.parse(row));
  });

serve({ fetch: app.fetch, hostname: host, port: 0 }, ({ port }) => process.send?.(port));
