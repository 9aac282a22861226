// `system upgrade` and `node reboot` on a Debian 13 VM whose SELinux policy is enforcing. Each test needs the ones before it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { VERSION } from "../../deploy/version.ts";
import { defined } from "../../proto/base/assert.ts";
import { buildPackage, programsOf } from "./support/builds.ts";
import { PATIENCE_MS } from "./support/machine.ts";
import { INSTALL, bootMachines, initCluster } from "./support/pair.ts";
import { asRoot, denials, enforce } from "./support/selinux.ts";

const { folder, machines } = await bootMachines("debian-13-selinux", 1, async ([only], dir) => {
  for (const format of ["archive", "deb"] as const)
    await only?.editDisk(`cp ${buildPackage(dir, { format, revision: 1 })} root`);
});
const machine = defined(machines[0], "the machine");
await machine.must("restorecon /root/1.*");
await enforce(machine);

async function upgrade(format: "archive" | "deb"): Promise<void> {
  const files = `${buildPackage(folder, { format, revision: 2 })} --previous ${folder}/1.${format}`;
  const flags = "--no-backup --force --monitor 5s --timeout 8m --finish-after 5s";
  await machine.tsswarmScript(`tsswarm system upgrade ${files} ${flags}`, 2 * PATIENCE_MS);
  await machine.until("test ! -e /etc/systemd/system/tsswarm-upgrade.service", () => true);
  assert.equal(await machine.must(`cat ${programsOf(format)}/package-version`), `${VERSION}-2\n`);
  assert.deepEqual(await denials(machine), []);
}

test("the archive is upgraded", async () => {
  await asRoot(machine, `tar -C /root -xf /root/1.archive && ${INSTALL}`);
  await initCluster(machine);
  await upgrade("archive");
});

test("removing the archive removes the policy module", async () => {
  assert.match(await machine.must("semodule -l"), /^tsswarm$/m);
  await asRoot(machine, `tsswarm swarm leave --force && ${INSTALL} --remove`);
  assert.doesNotMatch(await machine.must("semodule -l"), /^tsswarm$/m);
});

test("the Debian package is upgraded", async () => {
  await asRoot(machine, "dpkg -i /root/1.deb");
  await initCluster(machine);
  await upgrade("deb");
});

test("the node reboots", async () => {
  await machine.tsswarm("node", "reboot", "--detach", "--allow-downtime", "--monitor=5s", machine.name);
  await machine.untilRebooted();
  await machine.until("tsswarm node reboot --status", (status) => /^n1 +done/m.test(status ?? ""));
  // The policy also denies the test's own services something at boot.
  assert.deepEqual(
    (await denials(machine)).filter((line) => line.includes("unconfined_execmem_t")),
    [],
  );
});
