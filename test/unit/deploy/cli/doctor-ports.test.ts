// The checks of `tsswarm doctor` for the cluster's ports.

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { portHolders } from "../../../../deploy/cli/doctor/port-holders.ts";
import { type PortsHost, checkPorts, storedClusterPort } from "../../../../deploy/cli/doctor/ports.ts";
import { writeAddresses } from "../../../../deploy/daemon/addresses/config.ts";

/** Returns the warnings on a host where these processes hold 2377/tcp, 7946/tcp and 4789/udp. */
function warnings(names: readonly (string | undefined)[], host: Partial<PortsHost> = {}): string {
  const holders = [2377, 7946, 4789].flatMap((port, at) => {
    const name = names[at];
    return name === undefined ? [] : [{ port, protocol: port === 4789 ? "udp" : "tcp", name } as const];
  });
  const failed = checkPorts({ holders, hasDockerd: false, clusterPort: undefined, ...host }).filter(({ ok }) => !ok);
  assert.ok(
    failed.every(({ optional }) => optional),
    "a conflict must not prevent the installation",
  );
  return failed.map(({ detail }) => detail).join("\n");
}

test("each conflict names the process and the flag that resolves it", () => {
  assert.match(warnings(["dockerd"]), /^2377\/tcp is used by dockerd.* --listen-addr 0\.0\.0\.0:2378 /);
  assert.match(warnings([undefined, "tsswarmd"], { hasDockerd: true }), /^7946\/tcp .* --image-port 7947/);
  assert.match(warnings([undefined, undefined, "vpn"]), /^4789\/udp is used by vpn.* --data-path-port 4790/);
});

test("free ports, our own, and a resolved conflict give no warning", () => {
  assert.equal(warnings([]), "");
  assert.equal(warnings(["tsswarmd", "tsswarmd", ""]), "");
  assert.equal(warnings(["dockerd", "dockerd", ""], { hasDockerd: true, clusterPort: 2378 }), "");
});

test("the cluster port is read from the file that the daemon writes", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "doctor-"));
  t.after(() => rmSync(dir, { recursive: true }));
  assert.equal(storedClusterPort(dir), undefined);
  await writeAddresses(join(dir, "node"), { listenAddr: "[::]:2378", advertiseAddr: "[fd00::1]:1", dataPathAddr: "" });
  assert.equal(storedClusterPort(dir), 2378);
});

test("listeners are found with their process", async (t) => {
  const [tcp, udp] = [createServer().listen(0, "127.0.0.1"), createSocket("udp4").bind(0, "127.0.0.1")];
  t.after(() => [tcp.close(), udp.close()]);
  await Promise.all([once(tcp, "listening"), once(udp, "listening")]);
  const name = readFileSync("/proc/self/comm", "utf8").trim();
  const holders = portHolders();
  for (const [protocol, { port }] of [
    ["tcp", tcp.address() as AddressInfo],
    ["udp", udp.address()],
  ] as const)
    assert.equal(holders.find((each) => each.protocol === protocol && each.port === port)?.name, name);
});
