// Two VMs that form both a Docker Swarm and a tsswarm cluster. Each cluster runs the same two tasks on one overlay: an
// idle client on the first VM, and nginx and iperf3 on the second, with nginx's port published on the routing mesh.

import assert from "node:assert/strict";
import { demoImage } from "../../../deploy/lab/demo-image.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { buildPackage } from "../../vm/support/builds.ts";
import { type Machine, PATIENCE_MS } from "../../vm/support/machine.ts";
import { LINK_NODE, copyNode, patchWith } from "../../vm/support/maintenance.ts";
import type { Wire } from "../../vm/support/network.ts";
import { IN_SWARM, startMachines } from "../../vm/support/pair.ts";
import { DEMO } from "../../vm/support/web-service.ts";

export type Side = "tsswarm" | "docker";

export interface TwinClusters {
  readonly net: Wire;
  /** The manager, which runs the client task and no server. */
  readonly first: Machine;
}

export const PUBLISHED_PORT: Readonly<Record<Side, number>> = { tsswarm: 8_080, docker: 8_081 };
/** The demo image has no libraries, so tasks mount this host's programs where their loader is expected. */
const TOOLS = "/lib64";
const NGINX_CONFIG = `daemon off; master_process off; pid /tmp/pid;
  events { worker_connections 4096; }
  http { access_log off; keepalive_requests 100000000; client_body_temp_path /tmp/a; proxy_temp_path /tmp/b;
         fastcgi_temp_path /tmp/c; uwsgi_temp_path /tmp/d; scgi_temp_path /tmp/e;
         server { listen 80; location / { return 200 "hello"; } } }`;
/** An emulated node that is busy with packets must not count as down. */
const HEARTBEAT = "--dispatcher-heartbeat 60s";

/** The client's command, which differs between the sides so that its process can be found. */
const idleCommand = (side: Side): string => `sleep ${PUBLISHED_PORT[side]}000`;

/** The command line that runs iperf3 in the client task's namespaces, from a shell on the first VM. */
export function iperfInClient(side: Side): string {
  return `LD_LIBRARY_PATH=${TOOLS} nsenter -t "$(pgrep -xf '${idleCommand(side)}')" -n -m -r ${TOOLS}/iperf3`;
}

/** Calls `work` once both clusters serve, and removes the VMs afterwards or as soon as `signal` aborts. */
export async function withTwinClusters<T>(
  work: (clusters: TwinClusters) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  let close = (): Promise<void> => Promise.resolve();
  const run = async (): Promise<T> => {
    const { net, machines } = await startMachines({ name: "debian-12-docker", count: 2, prepare }, (closer) => {
      close = closer;
    });
    const [first = assert.fail(), second = assert.fail()] = machines;
    await startDocker({ first, second });
    await startTsswarm({ first, second });
    for (const side of ["docker", "tsswarm"] as const) {
      await first.until(`sleep 3; ${iperfInClient(side)} -c server -n 1K --connect-timeout 5000`, () => true);
      const curl = ["curl", "--max-time", "5", `http://${first.address}:${PUBLISHED_PORT[side]}/`];
      const isServed = async (): Promise<true | undefined> => (await net.run(curl)).code === 0 || undefined;
      await eventually(isServed, () => `the mesh of ${side} responds`, { boundMs: PATIENCE_MS, stepMs: 1000 });
    }
    return work({ net, first });
  };
  const aborted = new Promise<never>((_resolve, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
  });
  try {
    return await Promise.race([run(), aborted]);
  } finally {
    await close();
  }
}

async function prepare(machines: readonly Machine[], dir: string): Promise<void> {
  const deb = buildPackage(dir, { format: "deb", revision: 1, patch: patchWith(LINK_NODE) });
  // Docker starts many short processes. At fixed addresses, QEMU translates their code only once.
  const script = `echo kernel.randomize_va_space=0 > etc/sysctl.d/emulation.conf
    ${copyNode()}; cp ${deb} ${demoImage()} root; chroot . dpkg -i /root/1.deb
    programs="$(command -v nginx) $(command -v iperf3)"
    mkdir opt/tools; cp $programs $(ldd $programs | grep -o '/[^ ]* (' | tr -d '(' | sort -u) opt/tools
    echo '${NGINX_CONFIG}' > opt/tools/nginx.conf`;
  for (const machine of machines) await machine.editDisk(script);
}

interface Nodes {
  readonly first: Machine;
  readonly second: Machine;
}

async function startDocker({ first, second }: Nodes): Promise<void> {
  await Promise.all(
    [first, second].map((machine) => machine.must("systemctl start docker && docker load -i /root/demo-image.tar")),
  );
  await first.must(`docker swarm init --advertise-addr ${first.address} ${HEARTBEAT}`);
  const token = await first.must("docker swarm join-token -q worker");
  await second.must(`docker swarm join --token ${token.trim()} ${first.address}:2377`);
  await first.must(deployScript("docker"));
}

async function startTsswarm({ first, second }: Nodes): Promise<void> {
  // Docker has the default ports.
  const listen = "--listen-addr 0.0.0.0:2378";
  await Promise.all([first, second].map((machine) => machine.until("systemctl start tsswarmd", () => true)));
  const init = `tsswarm swarm init --advertise-addr ${first.address}:2378 ${listen} --data-path-port 4790 --encrypt-data-path=false ${HEARTBEAT}`;
  await first.until(`${init} || ${IN_SWARM}`, () => true);
  const token = await first.tsswarm("swarm", "join-token", "-q", "worker");
  const join = `tsswarm swarm join ${listen} --token ${token.trim()} ${first.address}:2378`;
  await second.until(`${join} || ${IN_SWARM}`, () => true);
  await Promise.all([first, second].map((machine) => machine.tsswarm("image", "load", "--demo")));
  await first.tsswarmScript(deployScript("tsswarm"));
}

function deployScript(side: Side): string {
  const create = `${side} service create --detach --no-resolve-image --network app --env LD_LIBRARY_PATH=${TOOLS} \
    --mount type=bind,src=/opt/tools,dst=${TOOLS},readonly`;
  return `set -e; ${side} network create --driver overlay app
    ${create} --name client --constraint node.role==manager ${DEMO} ${idleCommand(side)}
    ${create} --name server --constraint node.role==worker --publish ${PUBLISHED_PORT[side]}:80 ${DEMO} \
      sh -c '${TOOLS}/iperf3 --server > /dev/null & exec ${TOOLS}/nginx -e stderr -c ${TOOLS}/nginx.conf'`;
}
