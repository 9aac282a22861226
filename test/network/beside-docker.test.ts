// Runs a tsswarm cluster and a swarm of Debian's dockerd on the same two nodes, started in either order. m1 manages the
// first and w1 the second, so both use their default ports.

import assert from "node:assert/strict";
import { delimiter, dirname } from "node:path";
import { test } from "node:test";
import { demoImage } from "../../deploy/lab/demo-image.ts";
import { cgroupRoot, labNodePaths } from "../../deploy/lab/lab.ts";
import { DEMO, NetworkProbes, urlOf } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { toolPath } from "../support/registry/tools.ts";
import { cachePath } from "../support/setup-cache.ts";
import { HostPrograms } from "./support/host-programs.ts";
import { publishPorts, restrictions, shareImage, untilOpenTo } from "./support/restricted-ports.ts";

const DOCKER_PORT = 8090;
/** The daemon repairs its rules every ten seconds, and Docker's gossip takes about as long. */
const SOON = { boundMs: 45_000, stepMs: 500 };

// The lab's daemons inherit this, and so find dockerd and iptables installed.
const installed = [dirname(toolPath("dockerd")), `${cachePath("firewalls")}/usr/sbin`];
process.env["PATH"] = [process.env["PATH"], ...installed].join(delimiter);
const lab = await openTestLab({ name: "beside", workers: 1 });
const probes = await NetworkProbes.open(lab, "app");
await publishPorts(lab);

function startDockerd(host: HostPrograms, node: string): Promise<() => Promise<void>> {
  const cgroups = `--exec-opt native.cgroupdriver=cgroupfs --cgroup-parent ${cgroupRoot(lab.lab.name)}/docker-${node}`;
  const flags = `--data-root ${lab.scratch}/docker-${node} --shutdown-timeout 1 ${cgroups}`;
  return host.start(`dockerd ${flags}`, { ready: "docker version > /dev/null 2>&1" });
}

/** Waits until the script succeeds in Docker's task on the host. */
async function inDockerTask(host: HostPrograms, script: string): Promise<void> {
  const command = `docker exec $(docker ps -qf name=peer) sh -c '${script}' 2>&1 && echo succeeded || :`;
  let output = "";
  const succeeds = async () => (output = await host.sh(command)).endsWith("succeeded\n") || undefined;
  await eventually(succeeds, () => `${script}: ${output}`, SOON);
}

async function checkBoth(m1: HostPrograms, image: string): Promise<void> {
  await inDockerTask(
    m1,
    `set -- $(nslookup -type=a tasks.peer. | sed -n "s/^Address: *\\([0-9.]*\\)$/\\1/p"); echo $*
     [ $# = 2 ] && timeout 3 wget -qO- $1 && timeout 3 wget -qO- $2`,
  );
  await inDockerTask(m1, `timeout 3 wget -qO- ${urlOf(lab.address("w1"), DOCKER_PORT)}`);
  await shareImage(lab, image);
  assert.deepEqual(await probes.differences([{ service: "eye-app" }]), []);
  await untilOpenTo(lab, "trusted");
  assert.match(await m1.sh("iptables -S FORWARD"), /^-P .*\n-A FORWARD -j DOCKER-USER\n(?![^]*DOCKER-USER)/);
  const addresses = await m1.sh("docker exec $(docker ps -qf name=peer) ip -o -4 addr show eth1");
  const unpublished = urlOf(/inet ([\d.]+)/.exec(addresses)?.[1] ?? assert.fail(addresses));
  const reaches = async (url: string): Promise<boolean> =>
    (await probes.within("m1", [], ["curl", "-sf", "--noproxy", "*", "--connect-timeout", "2", url])).code === 0;
  await m1.sh(`curl -sf --noproxy '*' ${unpublished}`);
  await eventually(
    async () => !(await reaches(unpublished)) || undefined,
    () => "Docker's task is isolated",
    SOON,
  );
  assert.ok(await reaches(urlOf(lab.address("m1"), DOCKER_PORT)), "a port that Docker publishes is reached");
}

test("a tsswarm cluster and a Docker swarm on the same nodes", async (t) => {
  const [m1, w1] = await Promise.all([HostPrograms.open(lab, "m1"), HostPrograms.open(lab, "w1")]);
  t.after(() => Promise.all([m1.close(), w1.close()]));
  const [stopDockerd] = await Promise.all([startDockerd(m1, "m1"), startDockerd(w1, "w1")]);
  await Promise.all([m1, w1].map((host) => host.sh(`docker load --input ${demoImage()}`)));
  await w1.sh(`docker swarm init --advertise-addr ${lab.address("w1")}`);
  const token = (await w1.sh("docker swarm join-token -q worker")).trim();
  await m1.sh(`docker swarm join --advertise-addr ${lab.address("m1")} --token ${token} ${lab.address("w1")}`);
  await w1.sh(`docker network create --driver overlay --subnet 192.168.90.0/24 theirs
    docker service create -d --name peer --no-resolve-image --mode global --network theirs --endpoint-mode dnsrr \
      --stop-grace-period 0s --restart-delay 1s -p published=${DOCKER_PORT},target=80,mode=host ${DEMO}`);
  for (const rule of restrictions("v4")) await m1.sh(`iptables -I DOCKER-USER ${rule}`);
  for (const rule of restrictions("v6")) await m1.sh(`ip6tables -I DOCKER-USER ${rule}`);

  await t.test("both work if tsswarmd starts first", () => checkBoth(m1, "first"));

  await t.test("both work if dockerd starts first", async () => {
    await Promise.all([stopDockerd(), lab.stop("m1")]);
    // As after a reboot, except that the operator's rules and tsswarm's containers stay.
    await m1.sh(`iptables -F FORWARD; nft delete table inet tsswarm-forward; echo 0 > /proc/sys/net/ipv4/ip_forward
      rm ${labNodePaths(lab.lab.name, "m1").stateDir}/network/forwarding`);
    await startDockerd(m1, "m1");
    await lab.start("m1");
    assert.match(await m1.sh("iptables -S FORWARD"), /^-P FORWARD DROP/);
    await checkBoth(m1, "second");
  });

  await t.test("doctor, init and join explain the ports that Docker holds", async () => {
    const { code, stdout } = await lab.tsswarm("w1", ["doctor"]);
    assert.equal(code, 0, stdout);
    assert.match(stdout, /^(?!ok).*2377\/tcp is used by dockerd.*--listen-addr 0\.0\.0\.0:2378/m);
    assert.match(stdout, /^ok .*7946\/tcp is used by dockerd; allow 7947\/tcp/m);
    assert.match(stdout, /^ok .*4789\/udp is used for VXLAN/m);
    assert.equal((await lab.tsswarm("w1", ["swarm", "leave"])).code, 0);
    const join = await lab.tsswarm("w1", ["swarm", "join", "--token", token, lab.address("w1")]);
    assert.match(join.stderr, /may be a Docker Swarm manager/);
    assert.match((await lab.tsswarm("w1", ["swarm", "init"])).stderr, /--listen-addr 0\.0\.0\.0:2378/);
    assert.equal((await lab.tsswarm("w1", ["swarm", "init", "--listen-addr", "0.0.0.0:2378"])).code, 0);
  });
});
