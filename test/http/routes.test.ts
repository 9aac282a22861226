// Routes as users meet them: the CLI, stack files, a deployer and Docker's API, with real routers.

import assert from "node:assert/strict";
import { once } from "node:events";
import { spawn } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import type { Ran } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { passwordFile } from "../support/fixtures/password-file.ts";
import { certificateFor } from "../support/clusters/route-cluster.ts";
import { untilServed } from "./support/route-probes.ts";

const DEMO = "tsswarm/demo:1";
const QUICK = "--update-monitor 100ms --rollback-monitor 100ms --stop-grace-period 1s";

const lab = await openTestLab({ name: "routes", workers: 1 });

function run(line: string): Promise<string> {
  return lab.run(...line.split(" "));
}

function assertFails({ code, stderr }: Ran, reason: RegExp): void {
  assert.match(stderr, reason);
  assert.equal(code, 1);
}

/** The status from each router, without any retry. */
async function statuses(url: string): Promise<string> {
  const from = async (router: string): Promise<string> => {
    const { stdout } = await lab.on("m1", [
      ...["curl", "-sk", "--noproxy", "*", "--max-time", "10", "-o", "/dev/null", "-w", "%{http_code}"],
      ...["--connect-to", `::${lab.address(router)}:`, url],
    ]);
    return stdout;
  };
  return (await Promise.all(["m1", "w1"].map(from))).join(" ");
}

function untilStatuses(url: string, expected: string): Promise<boolean> {
  return eventually(
    async () => ((await statuses(url)) === expected ? true : undefined),
    () => `${url} returns ${expected}`,
  );
}

/** Runs the action while another process listens on this port of w1. */
async function withPortInUse(port: number, action: () => Promise<void>): Promise<void> {
  const listen = `require("node:net").createServer().listen(${port}, () => console.log("listening"))`;
  const netns = `--net=/run/netns/${labNodePaths(lab.lab.name, "w1").netns}`;
  const holder = spawn("nsenter", [netns, process.execPath, "-e", listen], { stdio: ["ignore", "pipe", "inherit"] });
  try {
    await once(holder.stdout, "data");
    await action();
  } finally {
    holder.kill();
  }
}

test("a deploy replaces a proxy on the host's network with a route, or else brings it back", async () => {
  const file = `${lab.scratch}/edge.yml`;
  const deploy = async (stack: object): Promise<Ran> => {
    await writeFile(file, JSON.stringify(stack));
    return lab.tsswarm("m1", ["stack", "deploy", "--prune", "-c", file, "edge"]);
  };
  const quick = { update_config: { monitor: "100ms" } };
  const placement = { constraints: ["node.role==manager"] };
  const proxy = { image: DEMO, networks: ["host"], deploy: { ...quick, placement } };
  const first = await deploy({ services: { proxy }, networks: { host: { external: true } } });
  assert.equal(first.code, 0, first.stderr);
  const services = { web: { image: DEMO, deploy: quick, "x-tsswarm": { routes: ["edge.test:80"] } } };
  await withPortInUse(80, async () => {
    assertFails(await deploy({ services }), /was rolled back.*w1: port 80 is in use/);
  });
  assert.equal(await run("service ls --format {{.Name}},{{.Replicas}}"), "edge_proxy,1/1\n");
  const second = await deploy({ services });
  assert.match(second.stdout, /Service edge_web is served at/, second.stderr);
  assert.equal(await statuses("http://edge.test/"), "200 200");
  await run("stack rm edge");
  await untilStatuses("http://edge.test/", "000 000");
});

test("a port that is in use undoes the command, and a detached route is served once it is free", async () => {
  await withPortInUse(80, async () => {
    const created = await lab.tsswarm(
      "m1",
      `service create --name web --route web.test:80 ${QUICK} ${DEMO}`.split(" "),
    );
    assertFails(created, /only plain HTTP is served for web\.test[^]*router \S*w1: port 80 is in use/);
    assert.equal(await run("service ls -q"), "");
    await run(`service create --detach --name web --route web.test:80 ${QUICK} ${DEMO}`);
    await eventually(
      async () => /web\.test +web +80 +1 +none +1\/2/.test(await run("route ls")) || undefined,
      () => "one of the two routers serves the route",
    );
  });
  await untilStatuses("http://web.test/", "200 200");
});

test("a route is served as soon as an update or a rollback returns, and a conflict is rejected", async () => {
  const updated = await run("service update --route-rm web.test --route-add www.test:80,tls=internal web");
  assert.match(updated, /Service web is served at https:\/\/www\.test\n$/);
  assert.equal(await statuses("https://www.test/"), "200 200");
  assert.equal(await statuses("http://web.test/"), "404 404");
  assertFails(await lab.tsswarm("m1", ["service", "create", "--route", "www.test:81", DEMO]), /in use by service web/);
  assert.match(await run("service rollback web"), /served at http:\/\/web\.test\n$/);
  assert.equal(await statuses("http://web.test/"), "200 200");
});

test("an update through Docker's API keeps the routes", async () => {
  const api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
  const { Spec, Version } = await api.ok<{ Spec: object; Version: { Index: number } }>("GET /services/web");
  await api.ok(`POST /services/web/update?version=${Version.Index}`, {
    ...Spec,
    Routes: undefined,
    Labels: { a: "b" },
  });
  assert.match(await run("service inspect --pretty web"), /a=b[^]*Routes:\n - web\.test:80\n/);
  assert.equal(await statuses("http://web.test/"), "200 200");
});

test("a deployer's stack is served with its own certificate once its hosts are granted", async () => {
  const env = { TSSWARM_CONTEXT_DATA: await run(`user create --role deployer --stack shop --allow image=* ci`) };
  const ci = (line: string): Promise<Ran> =>
    lab.on("w1", ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, ...line.split(" ")], {
      env,
    });
  const deploy = async (routes: readonly unknown[]): Promise<Ran> => {
    const web = { image: DEMO, deploy: { update_config: { monitor: "100ms" } }, "x-tsswarm": { routes } };
    const file = { services: { web: { ...web, stop_grace_period: "1s" } }, secrets: { site: { file: "./site.pem" } } };
    await writeFile(`${lab.scratch}/compose.yml`, JSON.stringify(file));
    return ci(`stack deploy -c ${lab.scratch}/compose.yml shop`);
  };
  await writeFile(`${lab.scratch}/site.pem`, await certificateFor("a.shop.test"));
  const routes = [{ hosts: "a.shop.test", port: 80, cert: "site" }];
  assertFails(await deploy(routes), /requires the grant host=a\.shop\.test/);
  await run("user update --allow-add host=*.shop.test ci");
  const deployed = await deploy(routes);
  assert.match(deployed.stdout, /Service shop_web is served at https:\/\/a\.shop\.test\n/, deployed.stderr);
  assert.equal(await statuses("https://a.shop.test/"), "200 200");
  assert.match((await ci("route ls")).stdout, /a\.shop\.test +shop_web +80 +1 +secret +valid .* 2\/2/);
  assert.equal((await deploy([])).code, 0);
  await untilStatuses("http://a.shop.test/", "404 404");
});

test("a stack's password, error page and maintenance change at once, and replace no task", async () => {
  const get = async (password: string): Promise<string> => {
    const flags = ["-sL", "--noproxy", "*", "--max-time", "10", "-w", " %{http_code}", "-u", `ann:${password}`];
    return (await lab.on("m1", ["curl", ...flags, "--connect-to", `::${lab.address("w1")}:`, "http://wiki.test/"]))
      .stdout;
  };
  const deploy = async (password: string, more: object = {}): Promise<Ran> => {
    const routes = [
      "wiki.test:80,tls=none,basic-auth=users,error-page=page",
      "www.wiki.test,redirect=http://wiki.test",
    ];
    const web = { image: DEMO, deploy: { update_config: { monitor: "100ms" } }, "x-tsswarm": { routes } };
    const files = { secrets: { users: { file: "./users" } }, configs: { page: { content: `page ${password}` } } };
    await writeFile(`${lab.scratch}/users`, passwordFile(password));
    await writeFile(`${lab.scratch}/wiki.yml`, JSON.stringify({ services: { web, ...more }, ...files }));
    return lab.tsswarm("m1", ["stack", "deploy", "-c", `${lab.scratch}/wiki.yml`, "wiki"]);
  };
  assert.match((await deploy("one")).stdout, /www\.wiki\.test redirects to http:\/\/wiki\.test/);
  const tasks = await run("service ps -q wiki_web");
  assert.equal(await statuses("http://www.wiki.test/"), "302 302");
  assert.match(await get("one"), / 200$/);

  await run("route maintenance on wiki.test");
  assert.equal(await get("one"), "page one 503");
  assert.match((await deploy("two")).stdout, /is in maintenance/);
  const job = {
    image: DEMO,
    entrypoint: "/missing",
    deploy: { mode: "replicated-job", restart_policy: { condition: "none" } },
  };
  assertFails(await deploy("three", { job }), /rolled back/);
  await untilServed(lab);
  assert.equal(await get("three"), "page two 503");
  await run("route maintenance off wiki.test");
  assert.match(await get("two"), / 401$/);
  assert.match(await get("three"), / 200$/);

  await writeFile(`${lab.scratch}/users`, passwordFile("four"));
  await run(`secret set wiki_users ${lab.scratch}/users`);
  assert.match(await get("three"), / 401$/);
  assert.match(await get("four"), / 200$/);
  assert.equal(await run("service ps -q wiki_web"), tasks);
  assert.match(await run("events --since 1h --until 0s --filter type=service"), /maintenance\.new=wiki\.test/);
  await run("service rm wiki_web");
});

test("a redirect needs no service", async () => {
  await run("swarm update --router-redirect-add old.test,redirect=http://web.test,redirect-status=301,tls=internal");
  assert.equal(await statuses("https://old.test/"), "301 301");
  await run("swarm update --router-redirect-rm old.test");
  assert.equal(await statuses("http://old.test/"), "404 404");
});

test("routers follow their ports and constraints", async () => {
  await withPortInUse(8081, async () => {
    assertFails(await lab.tsswarm("m1", ["swarm", "update", "--router-http-port", "8081"]), /port 8081 is in use/);
  });
  await run("swarm update --router-http-port 8080 --router-constraint-add node.role==worker");
  assert.match(await run("info"), /Routers:\n +Constraints:\n +- node\.role==worker\n +HTTP Port: +8080/);
  assert.match(await statuses("http://web.test:8080/"), / 200$/);
  await untilStatuses("http://web.test:8080/", "000 200");
  assert.equal(await run("route ls --format {{.URL}},{{.Service}}"), "http://web.test:8080,web\n");
});
