// Tests DNS on cluster networks: local answers and forwarding. The table is hand-written, and the upstream servers are
// real ones on loopback.

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { fstatSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { type Answer, type DecodedPacket, decode, encode } from "dns-packet";
import { addressOf, answer, encoded, response } from "../../../../agent/network/dns/answer.ts";
import { Forwarder, framed } from "../../../../agent/network/dns/forwarder.ts";
import { namesOf } from "../../../../agent/network/dns/records.ts";
import { findName } from "../../../../agent/network/dns/network-names.ts";
import { AnswerRotation } from "../../../../agent/network/dns/rotation.ts";
import type { NetworkTable } from "../../../../agent/network/component.ts";
import { openSocket } from "../../../support/agent/open-socket.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { EndpointEntry, NetworkEntry, ServiceEntry } from "../../../../proto/gen/networks.ts";
import { EndpointSpec_Mode } from "../../../../proto/gen/specs.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

function endpoint(taskId: string, change: Partial<EndpointEntry> = {}): EndpointEntry {
  const name = `web.${taskId.slice(1)}.${taskId}`;
  const addresses = [{ networkId: "n1", address: `10.1.0.1${taskId.slice(1)}/24` }];
  return { ...EndpointEntry.create(), taskId, serviceId: "s1", name, addresses, serving: true, ...change };
}

function tableOf(services: readonly ServiceEntry[], endpoints: readonly EndpointEntry[]): NetworkTable {
  const network = (id: string, name: string): [string, NetworkEntry] => [id, { ...NetworkEntry.create(), id, name }];
  return {
    networks: new Map([network("n1", "front"), network("n2", "Back")]),
    nodes: new Map(),
    services: new Map(services.map((service) => [service.id, service])),
    endpoints: new Map(endpoints.map((each) => [each.taskId, each])),
  };
}

const web: ServiceEntry = {
  ...ServiceEntry.create(),
  id: "s1",
  name: "Web",
  mode: EndpointSpec_Mode.VIP,
  virtualAddresses: [{ networkId: "n1", address: "10.1.0.2/24" }],
  aliases: [{ networkId: "n1", name: "www" }],
};

function lookup(table: NetworkTable, name: string, on = ["n1"]): readonly string[] | undefined {
  const names = namesOf(table, "n1");
  const networks = on.map((id) => ({ name: table.networks.get(id)?.name ?? "", names: names.get(id) }));
  return findName(name, networks)?.addresses;
}

function ask(name: string, type: "A" | "AAAA" | "PTR" | "TXT" = "A"): DecodedPacket {
  return decode(encode({ type: "query", id: 7, flags: 256, questions: [{ name, type }] }));
}

test("a service name resolves to its virtual address, and tasks.NAME to its serving tasks", () => {
  const table = tableOf([web], [endpoint("t1"), endpoint("t2", { serving: false }), endpoint("t3")]);
  for (const name of ["web", "WEB", "web.", "www", "web.front", "Web.FRONT"])
    assert.deepEqual(lookup(table, name), ["10.1.0.2"], name);
  assert.deepEqual(lookup(table, "tasks.web"), ["10.1.0.11", "10.1.0.13"]);
  assert.deepEqual(
    lookup(table, "web.2.t2"),
    ["10.1.0.12"],
    "a task that does not serve is still found by its own name",
  );
  assert.equal(lookup(table, "web", ["n2"]), undefined, "on another network nobody has the name");
  assert.equal(lookup(table, "web.back", ["n1"]), undefined);
  assert.equal(lookup(table, "other"), undefined);
});

test("with dnsrr the name resolves to the tasks, and still exists when none is serving", () => {
  const service = { ...web, mode: EndpointSpec_Mode.DNSRR, virtualAddresses: [] };
  assert.deepEqual(lookup(tableOf([service], [endpoint("t1"), endpoint("t2")]), "web"), ["10.1.0.11", "10.1.0.12"]);
  assert.deepEqual(lookup(tableOf([service], [endpoint("t1", { serving: false })]), "web"), []);
});

test("a slot name resolves to its serving task, unless a service has that name", () => {
  const successor = endpoint("t3", { name: "web.2.t3" });
  const table = tableOf([web], [endpoint("t2", { serving: false }), successor]);
  assert.deepEqual(lookup(table, "WEB.2"), ["10.1.0.13"]);
  assert.deepEqual(lookup(tableOf([web], [endpoint("t2", { serving: false })]), "web.2"), []);
  const namesake = { ...web, id: "s2", name: "web.2", aliases: [] };
  assert.deepEqual(lookup(tableOf([web, namesake], [successor]), "web.2"), ["10.1.0.2"]);
});

test("two services with the same alias share it", () => {
  const db = { ...web, id: "s2", name: "db", virtualAddresses: [{ networkId: "n1", address: "10.1.0.3/24" }] };
  assert.deepEqual(lookup(tableOf([web, db], []), "www"), ["10.1.0.2", "10.1.0.3"]);
});

test("answers rotate, match the requested family, and task records are not cacheable", () => {
  const names = {
    find: (name: string) =>
      name === "tasks.web" ? { addresses: ["10.1.0.11", "fd00::1", "10.1.0.12"], lasting: false } : undefined,
    reverse: (address: string) => (address === "10.1.0.11" ? "web.1.t1.front" : undefined),
  };
  const data = (turn: number, type: "A" | "AAAA"): unknown =>
    answer(ask("tasks.web", type), names, turn)?.answers?.map((record) => "data" in record && record.data);
  assert.deepEqual(data(0, "A"), ["10.1.0.11", "10.1.0.12"]);
  assert.deepEqual(data(1, "A"), ["10.1.0.12", "10.1.0.11"]);
  assert.deepEqual(data(0, "AAAA"), ["fd00::1"]);
  const text = answer(ask("tasks.web", "TXT"), names, 0);
  assert.deepEqual([text?.answers, (text?.flags ?? 0) & 15], [[], 0], "there is the name, and no such record");
  const [record] = answer(ask("tasks.web"), names, 0)?.answers ?? [];
  assert.equal(record !== undefined && "ttl" in record && record.ttl, 0);
  const [pointer] = answer(ask("11.0.1.10.in-addr.arpa", "PTR"), names, 0)?.answers ?? [];
  assert.equal(pointer !== undefined && "data" in pointer && pointer.data, "web.1.t1.front");
  assert.equal(answer(ask("elsewhere"), names, 0), undefined);
  assert.equal(answer(ask("1.1.1.1.in-addr.arpa", "PTR"), names, 0), undefined);
});

/** Returns the task that comes first in the answer to each selected query. */
function firsts(
  turns: AnswerRotation,
  tasks: number,
  questions: readonly { readonly type: "A" | "AAAA"; readonly used: boolean }[],
) {
  const addresses = Array.from({ length: tasks }, (_, index) => [`10.1.0.${index}`, `fd00::${index}`]).flat();
  const names = { find: () => ({ addresses, lasting: false }), reverse: () => undefined };
  return questions.flatMap(({ type, used }) => {
    const name = "tasks.web";
    const [record] = answer(ask(name, type), names, turns.next({ name, type }))?.answers ?? [];
    return used && record?.type === type ? [record.data] : [];
  });
}

test("rotation is fair to every task, whatever other queries come in between", () => {
  const used = { type: "A", used: true } as const;
  const patterns = {
    "only what is used": [used],
    "both families": [used, { type: "AAAA", used: false }],
    "twice before each call": [used, { type: "A", used: false }],
    "twice, and both families": [{ type: "A", used: false }, { type: "AAAA", used: false }, used],
  } as const;
  for (const [pattern, questions] of Object.entries(patterns))
    for (const tasks of [2, 3, 4, 7]) {
      const rounds = Array.from({ length: tasks * tasks }, () => questions).flat();
      const met = new Map<string, number>();
      for (const address of firsts(new AnswerRotation(seededRandom(tasks)), tasks, rounds))
        met.set(address, (met.get(address) ?? 0) + 1);
      assert.deepEqual(
        [...met.values()],
        Array.from({ length: tasks }, () => tasks),
        `${pattern}, ${tasks} tasks`,
      );
    }
});

test("parses reverse names of both families", () => {
  assert.equal(addressOf("4.3.2.1.in-addr.arpa"), "1.2.3.4");
  assert.equal(addressOf("400.3.2.1.in-addr.arpa"), undefined);
  assert.equal(addressOf("1.0".padEnd(62, ".0").slice(0, 63)), undefined);
  const digits = "fd000000000000000000000000000012".split("").reverse().join(".");
  assert.equal(addressOf(`${digits}.ip6.arpa`), "fd00::12");
});

test("truncates an answer that is too long for UDP, and sends it in full over TCP or with a larger buffer", () => {
  const query = ask("tasks.web");
  const answers = Array.from({ length: 40 }, (_, index): Answer => ({
    type: "A",
    name: "tasks.web",
    ttl: 0,
    data: `10.1.0.${index}`,
  }));
  const packet = response(query, 0, answers);
  const cut = decode(encoded(packet, { query, udp: true }));
  assert.ok(cut.flag_tc);
  // Each record takes 25 bytes, after 27 bytes of header and question.
  assert.deepEqual(cut.answers, decode(encode({ ...packet, answers: answers.slice(0, 19) })).answers);
  assert.equal(decode(encoded(packet, { query, udp: false })).answers?.length, 40);
  const roomy = { ...query, additionals: [{ type: "OPT", name: ".", udpPayloadSize: 4_096 } as Answer] };
  assert.equal(decode(encoded(packet, { query: roomy, udp: true })).answers?.length, 40);
});

test("forwards an external name once, and caches it per question for its TTL", async () => {
  const clock = new ManualClock();
  const server = createSocket("udp4");
  let asked = 0;
  server.on("message", (bytes, from) => {
    asked += 1;
    const query = decode(bytes);
    const [question] = query.questions ?? [];
    const data = question?.name === "a.example" ? "192.0.2.1" : "192.0.2.2";
    const answers = [{ type: "A", name: question?.name ?? "", ttl: 10, data } as const];
    // First a spoofed reply, which has a different id and is ignored.
    server.send(encode({ ...response({ ...query, id: ((query.id ?? 0) + 1) % 65_536 }, 0, answers) }), from.port);
    server.send(encode(response(query, 0, answers)), from.port);
  });
  server.bind(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  const forwarder = new Forwarder({ clock, random: seededRandom(1), port });
  const to = { servers: ["127.0.0.1"], udp: true };
  const get = async (name: string, id: number): Promise<unknown> => {
    const packet = decode(await forwarder.query(encode({ ...ask(name), id }), to));
    assert.equal(packet.id, id);
    return packet.answers?.map((record) => "data" in record && record.data);
  };
  assert.deepEqual(await Promise.all([get("a.example", 1), get("a.example", 2)]), [["192.0.2.1"], ["192.0.2.1"]]);
  assert.equal(asked, 1);
  assert.deepEqual(await get("b.example", 3), ["192.0.2.2"]);
  assert.deepEqual(await get("a.example", 4), ["192.0.2.1"]);
  assert.equal(asked, 2);
  await clock.advance(10_100);
  assert.deepEqual(await get("a.example", 5), ["192.0.2.1"]);
  assert.equal(asked, 3);
  assert.equal(clock.pending, 0);
  server.close();
});

test("skips an unresponsive server, and names them all if none responds", async () => {
  const clock = new ManualClock();
  const silent = createSocket("udp4");
  silent.bind(0, "127.0.0.1");
  await once(silent, "listening");
  const forwarder = new Forwarder({ clock, random: seededRandom(1), port: silent.address().port });
  const heard = once(silent, "message");
  const result = forwarder.query(encode(ask("a.example")), { servers: ["127.0.0.1"], udp: true });
  const failed = assert.rejects(result, { code: "Unavailable", message: /127\.0\.0\.1/ });
  await heard;
  await settled(4);
  await clock.advance(2_100);
  await failed;
  silent.close();
});

test("a query that gets its socket after its timeout closes it and finishes", { timeout: 5_000 }, async () => {
  for (const protocol of ["udp", "tcp"] as const) {
    const clock = new ManualClock();
    const forwarder = new Forwarder({ clock, random: seededRandom(1) });
    const late = Promise.withResolvers<number>();
    const from = { key: "c1", open: () => late.promise };
    const to = { servers: ["127.0.0.1"], udp: protocol === "udp", from };
    const failed = assert.rejects(forwarder.query(encode(ask("a.example")), to), { code: "Unavailable" });
    await clock.advance(2_100);
    const fd = openSocket(protocol);
    late.resolve(fd);
    await failed;
    assert.throws(() => fstatSync(fd), { code: "EBADF" }, protocol);
  }
});

test("skips a server that refuses, fails or only refers, and uses the last response if all do", async () => {
  const codes = new Map<string, number>();
  const servers = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
  const sockets = [];
  let port = 0;
  for (const server of servers) {
    const socket = createSocket("udp4");
    sockets.push(socket);
    socket.on("message", (bytes, from) => {
      const query = decode(bytes);
      const code = codes.get(server) ?? 0;
      const data = server.replace("127", "192");
      const answers = code === 0 ? [{ type: "A", name: "a.example", ttl: 0, data } as const] : [];
      const packet = { ...response(query, Math.max(0, code), answers), ...(code < 0 ? { flags: 0 } : {}) };
      socket.send(encode(packet), from.port, from.address);
    });
    socket.bind(port, server);
    await once(socket, "listening");
    ({ port } = socket.address());
  }
  const forwarder = new Forwarder({ clock: new ManualClock(), random: seededRandom(1), port });
  const said = async (...of: readonly number[]): Promise<unknown> => {
    for (const [index, server] of servers.entries()) codes.set(server, of[index] ?? 0);
    const { answers = [], flags = 0 } = decode(await forwarder.query(encode(ask("a.example")), { servers, udp: true }));
    return answers.length === 0 ? flags & 15 : answers.map((record) => "data" in record && record.data);
  };
  const [SERVFAIL, NXDOMAIN, NOTIMP, REFUSED, REFERRAL] = [2, 3, 4, 5, -1];
  for (const code of [SERVFAIL, NOTIMP, REFUSED, REFERRAL])
    assert.deepEqual(await said(code), ["192.0.0.2"], `${code}`);
  assert.deepEqual(await said(REFUSED, SERVFAIL), ["192.0.0.3"]);
  assert.equal(await said(SERVFAIL, SERVFAIL, REFUSED), REFUSED);
  assert.equal(await said(NXDOMAIN), NXDOMAIN);
  for (const socket of sockets) socket.close();
});

test("forwards TCP queries over TCP", async () => {
  const clock = new ManualClock();
  const server = createServer((socket) => {
    socket.on("data", (bytes: Buffer) => {
      const query = decode(bytes.subarray(2));
      const whole = framed(encode(response(query, 0, [{ type: "A", name: "a.example", ttl: 1, data: "192.0.2.9" }])));
      socket.write(whole.subarray(0, 5));
      socket.end(whole.subarray(5));
    });
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const forwarder = new Forwarder({ clock, random: seededRandom(1), port });
  const packet = decode(await forwarder.query(encode(ask("a.example")), { servers: ["127.0.0.1"], udp: false }));
  assert.equal(packet.answers?.length, 1);
  server.close();
});
