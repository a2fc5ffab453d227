import { expect, test } from "vitest";
import { toHttp1RequestHead } from "../../../node/src/http/asHttp1.ts";
import type { Headers } from "../../../node/src/http/http2/hpack.ts";

const scheme = [":scheme", "https"] as const;
const get: Headers = [[":method", "GET"], scheme, [":path", "/a?b"]];

test("converting HTTP/2 to HTTP/1 turns :authority into Host, and sends a body of unknown length in chunks", () => {
  const headers: Headers = [...get, [":authority", "node"], ["host", "other"], ["te", "trailers"]];
  expect(toHttp1RequestHead(headers, true)).toEqual({
    text: "GET /a?b HTTP/1.0\r\nhost: node\r\ntransfer-encoding: chunked\r\n\r\n",
    length: null,
  });
  expect(toHttp1RequestHead([...get, ["content-length", "3"]], true)).toEqual({
    text: "GET /a?b HTTP/1.0\r\ncontent-length: 3\r\n\r\n",
    length: 3,
  });
});

test.each<[string, Headers]>([
  ["a line end in a value", [...get, ["a", "1\r\nauthorization: x"]]],
  ["a colon in a name", [...get, ["a: 1", "2"]]],
  ["capitals in a name", [...get, ["Accept", "*/*"]]],
  ["a space in its path", [[":method", "GET"], scheme, [":path", "/ HTTP/1.1"]]],
  ["a space in its method", [[":method", "GET /"], scheme, [":path", "/"]]],
  ["no path", get.slice(0, 2)],
  ["no scheme", get.filter((header) => header !== scheme)],
  ["two paths", [...get, [":path", "/"]]],
  ["an unknown pseudo-header", [...get, [":status", "200"]]],
  ["a late pseudo-header", [...get, ["a", "1"], [":authority", "node"]]],
  ["a header of the connection", [...get, ["transfer-encoding", "chunked"]]],
  ["a wish for chunks", [...get, ["te", "chunked"]]],
  ["a length that is not a number", [...get, ["content-length", "-1"]]],
  ["two lengths", [...get, ["content-length", "1"], ["content-length", "2"]]],
])("an HTTP/2 request with %s is malformed", (_, headers) => {
  expect(toHttp1RequestHead(headers, false)).toBeNull();
});
