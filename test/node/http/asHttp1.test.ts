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
  ["a line break in a header value", [...get, ["a", "1\r\nauthorization: x"]]],
  ["a colon in a header name", [...get, ["a: 1", "2"]]],
  ["upper case in a header name", [...get, ["Accept", "*/*"]]],
  ["a space in its path", [[":method", "GET"], scheme, [":path", "/ HTTP/1.1"]]],
  ["a space in its method", [[":method", "GET /"], scheme, [":path", "/"]]],
  ["no path", get.slice(0, 2)],
  ["no scheme", get.filter((header) => header !== scheme)],
  ["two paths", [...get, [":path", "/"]]],
  ["an unknown pseudo-header", [...get, [":status", "200"]]],
  ["a pseudo-header after a regular header", [...get, ["a", "1"], [":authority", "node"]]],
  ["a connection-specific header", [...get, ["transfer-encoding", "chunked"]]],
  ["TE: chunked", [...get, ["te", "chunked"]]],
  ["an invalid Content-Length", [...get, ["content-length", "-1"]]],
  ["two Content-Length headers", [...get, ["content-length", "1"], ["content-length", "2"]]],
])("an HTTP/2 request with %s is malformed", (_, headers) => {
  expect(toHttp1RequestHead(headers, false)).toBeNull();
});
