// Runs the Cloudflare example's script against a mock that follows the API's reference.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { type IncomingMessage, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { promisify } from "node:util";
import { ROOT } from "../../../../support/source-tree.ts";

const NAME = "_acme-challenge.shop.example.co.uk";
const RECORDS = "/client/v4/zones/z1/dns_records";

type DnsRecord = Readonly<Record<"id" | "type" | "name" | "content", string>>;

async function respond(records: Map<string, DnsRecord>, request: IncomingMessage): Promise<readonly [number, object]> {
  const ok = (result: object): [number, object] => [200, { success: true, errors: [], result }];
  const error = (status: number, code: number, message: string): [number, object] => [
    status,
    { success: false, errors: [{ code, message }], result: null },
  ];
  const { pathname, searchParams: query } = new URL(request.url ?? "", "http://mock");
  if (request.headers.authorization !== "Bearer good") return error(403, 9_109, "Invalid access token");
  const call = `${request.method} ${pathname}`;
  if (call === "GET /client/v4/zones") return ok(query.get("name") === "example.co.uk" ? [{ id: "z1" }] : []);
  if (call === `GET ${RECORDS}`) {
    const named = [...records.values()].filter(({ name }) => name === (query.get("name.exact") ?? name));
    return ok(named.filter(({ content }) => content.includes(query.get("content.contains") ?? "")));
  }
  if (call === `POST ${RECORDS}`) {
    const { content, name, type } = (await json(request)) as DnsRecord;
    if (records.values().some((each) => each.content === content))
      return error(400, 81_058, "An identical record already exists.");
    const record = { id: `r${records.size}`, type, name, content };
    records.set(record.id, record);
    return ok(record);
  }
  const id = call.replace(`DELETE ${RECORDS}/`, "");
  return records.delete(id) ? [200, { result: { id } }] : error(404, 81_044, "Record does not exist.");
}

test("the Cloudflare example changes only its own value, can be repeated, and fails with the reason", async (t) => {
  const other = { id: "r0", type: "TXT", name: NAME, content: '"value-of-another"' };
  const records = new Map([[other.id, other]]);
  const server = createServer((request, response) => {
    void respond(records, request).then(([status, body]) => response.writeHead(status).end(JSON.stringify(body)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const dir = await mkdtemp(`${tmpdir()}/tsswarm-cloudflare-`);
  t.after(() => Promise.all([rm(dir, { recursive: true }), once(server.close(), "close")]));
  const run = async (action: string, { name = NAME, token = "good" } = {}): Promise<readonly DnsRecord[]> => {
    await writeFile(`${dir}/token`, `\uFEFF${token}\r\n`);
    const env = {
      ACME_DNS_ACTION: action,
      ACME_DNS_NAME: name,
      ACME_DNS_VALUE: "value",
      CLOUDFLARE_API: `http://127.0.0.1:${(server.address() as AddressInfo).port}/client/v4`,
      CLOUDFLARE_TOKEN_FILE: `${dir}/token`,
    };
    await promisify(execFile)(process.execPath, [`${ROOT}/docs/examples/dns-cloudflare/update.mjs`], { env });
    return [...records.values()];
  };
  const both = [other, { id: "r1", type: "TXT", name: NAME, content: '"value"' }];
  assert.deepEqual([await run("set"), await run("set")], [both, both]);
  assert.deepEqual([await run("remove"), await run("remove")], [[other], [other]]);
  await assert.rejects(run("set", { token: "bad" }), /status 403.*Invalid access token/);
  await assert.rejects(run("set", { name: "_acme-challenge.other.test" }), /no zone for _acme-challenge\.other/);
});
