/** Posts that anyone may add and watch. Each run of a command adds a row, so a repetition shows. */
import { service, table, z } from "../../../node/src/framework/service.ts";

const open = true;
const body = z.string();

export const board = service("board", { posts: table(z.string()) })
  .command("POST /posts", { open, body }, (c) => {
    c.posts.set(`${c.posts.size}`, c.body);
    return c.posts.size;
  })
  .command("POST /anchored-posts", { open, body, anchored: 0 }, (c) => {
    c.posts.set(`${c.posts.size}`, c.body);
  })
  .watch("GET /posts", (c) => c.posts, { open });
