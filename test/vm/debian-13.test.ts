// A cluster of two Debian 13 VMs. The first has its state on xfs and serves NFS and CIFS. The second has its state on
// btrfs and a cgroup v1 mount beside v2. The later tests need the cluster that the first two create.

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { PASSWORD, SERVER_NAME, startFileServers } from "./support/file-servers.ts";
import { bootPair, formCluster, install, installDeb } from "./support/pair.ts";
import { type Task, untilTasks } from "./support/tasks.ts";
import { DEMO, checkWebService } from "./support/web-service.ts";

const STATE = "/var/lib/tsswarm";
/** A directory of the demo image that contains one file, "copyright". */
const WITH_FILES = "/usr/share/doc";

const pair = await bootPair("debian-13");
const { net, first, second, both } = pair;

const stateOn = (type: string): string => `truncate -s 2G /state && mkfs.${type} -q /state &&
  mkdir ${STATE} && mount -o loop /state ${STATE}`;

test("both packages install, with state on xfs and btrfs and a stray cgroup v1 mount", async () => {
  await both(async (machine) => {
    const version = await machine.must(`echo ${first.address} ${SERVER_NAME} >> /etc/hosts; cat /etc/debian_version`);
    assert.match(version, /^13\./);
    if (machine === first) {
      await first.must(stateOn("xfs"));
      await Promise.all([installDeb(first), startFileServers(first)]);
      return;
    }
    await second.must(`${stateOn("btrfs")} && mkdir /opt/net_cls && mount -t cgroup -o net_cls none /opt/net_cls`);
    // It runs the checks of `tsswarm doctor` first.
    assert.match(await install(second), /The daemon is running/);
  });
  assert.deepEqual(await both((machine) => machine.must(`stat -fc %T ${STATE}/images`)), ["xfs\n", "btrfs\n"]);
});

test("a service runs on both machines, with limits, an overlay and a published port", async () => {
  await Promise.all([formCluster(pair), first.tsswarm("image", "load", "--demo")]);
  await checkWebService(net, [first, second]);
});

/** Runs a script once on each machine, and returns the tasks when they have exited. */
async function runOnBoth(name: string, flags: readonly string[], script: string): Promise<readonly Task[]> {
  const once = ["--mode", "global", "--restart-condition", "none"];
  await first.tsswarm("service", "create", "-d", "--name", name, ...once, ...flags, DEMO, "sh", "-ec", script);
  const hasExited = ({ CurrentState }: Task): boolean => /^(Complete|Failed|Rejected)/.test(CurrentState);
  return untilTasks(first, name, (tasks) => tasks.length === 2 && tasks.every(hasExited));
}

async function succeedsOnBoth(name: string, flags: readonly string[], script: string): Promise<void> {
  const tasks = await runOnBoth(name, flags, script);
  const results = tasks.map(({ CurrentState, Error }) => `${CurrentState.split(" ")[0]}${Error}`);
  assert.deepEqual(results, ["Complete", "Complete"]);
}

test("on xfs and btrfs, a container changes its image's files and a volume is populated", async () => {
  const script = `rm -r /var /bin/vi; mkdir /var; echo x >> /etc/group; test ! -e /bin/vi; test -s ${WITH_FILES}/copyright`;
  await succeedsOnBoth("local", ["--mount", `type=volume,source=local,target=${WITH_FILES}`], script);
  for (const files of await both((machine) => machine.must(`ls -A ${STATE}/volumes/local/_data`)))
    assert.equal(files, "copyright\n");
});

/** The flags that mount a volume with these driver options. */
function mount(volume: string, options: Readonly<Record<string, string>>): readonly string[] {
  const fields = Object.entries(options).map(([key, value]) => `"volume-opt=${key}=${value}"`);
  return ["--mount", ["type=volume", volume, ...fields].join()];
}

const nfs = (name: string, o = "nfsvers=4") => ({
  type: "nfs",
  device: `:/srv/${name}`,
  o: `addr=${SERVER_NAME},${o}`,
});
const writeTo = (dir: string): string => `echo written > ${dir}/$TSSWARM_NODE_HOSTNAME`;
const filesOf = (name: string): Promise<string> => first.must(`cd /srv/${name} && ls -A | xargs -r stat -c '%n %u'`);

describe("volumes on a file server, by host name", { concurrency: true }, () => {
  test("two nodes populate and share an NFS 4 export", async () => {
    const script = `test -s ${WITH_FILES}/copyright; ${writeTo(WITH_FILES)}`;
    await succeedsOnBoth("trusted", mount(`source=trusted,target=${WITH_FILES}`, nfs("trusted")), script);
    assert.equal(await filesOf("trusted"), "copyright 0\nn1 0\nn2 0\n");
  });

  test("two nodes populate and share a CIFS share that only the device names", async () => {
    const options = {
      type: "cifs",
      device: `//${SERVER_NAME}/share`,
      o: `username=app,password=${PASSWORD.replace(",", ",,")}`,
    };
    const script = `test -s ${WITH_FILES}/copyright; ${writeTo(WITH_FILES)}`;
    await succeedsOnBoth("cifs", mount(`source=cifs,target=${WITH_FILES}`, options), script);
    assert.equal(await filesOf("share"), "copyright 1000\nn1 1000\nn2 1000\n");
  });

  test("with root_squash, an empty NFS 3 export that root cannot write to is mounted", async () => {
    const flags = mount("source=closed,target=/var", nfs("closed", "nfsvers=3,nolock"));
    await succeedsOnBoth("closed", flags, "grep -q ' /var nfs .*vers=3' /proc/mounts; ! touch /var/file");
  });

  test("with root_squash, a container's user writes to an export that root cannot read", async () => {
    const options = { type: "nfs", device: `${SERVER_NAME}:/srv/private`, o: "nfsvers=4" };
    await succeedsOnBoth(
      "private",
      ["--user", "1000", ...mount("source=private,target=/data", options)],
      writeTo("/data"),
    );
    assert.equal(await filesOf("private"), "n1 1000\nn2 1000\n");
  });

  test("with root_squash, files whose owner cannot be set are not copied, and the error names the fix", async () => {
    const volume = `source=open,target=${WITH_FILES}`;
    for (const { Error } of await runOnBoth("copy", mount(volume, nfs("open")), "true"))
      assert.match(Error, /volume-nocopy/);
    assert.equal(await filesOf("open"), "");
    await succeedsOnBoth("nocopy", mount(`${volume},volume-nocopy`, nfs("open")), writeTo(WITH_FILES));
    assert.equal(await filesOf("open"), "n1 65534\nn2 65534\n");
  });
});
