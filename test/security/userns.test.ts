// nginx and PostgreSQL as services in user namespaces, and a node with --userns-remap. Their images are made of Debian's
// programs.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { DEFAULT_ID_MAP } from "../../agent/container/userns/range.ts";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { accountFiles, file, programFiles } from "../stateful/support/debian-image.ts";
import { DATA_DIR, IMAGE_CHANGES, clientProgram, postgresArchive } from "../stateful/support/postgres-image.ts";

const ROOT = DEFAULT_ID_MAP.uid;
const lab = await openTestLab({ name: "userns", workers: 0 });

const NGINX_CONF = `daemon off; user www; pid /tmp/pid; error_log /dev/stderr;
events {}
http { access_log /dev/stdout; server { listen 80; root /run/secrets; } }
`;

function write(name: string, content: string | Buffer): string {
  writeFileSync(`${lab.scratch}/${name}`, content);
  return `${lab.scratch}/${name}`;
}

function hostUidOf(pid: number | string): number {
  return Number(/^Uid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
}

/** A task with a health check is running only once it is healthy. */
async function containerOf(service: string): Promise<{ readonly id: string; readonly pid: number }> {
  const [task] = await lab.untilRunning(service, 1);
  const { containerId: id = "", pid = 0 } = task?.status.container ?? {};
  return { id, pid };
}

async function restartDaemon(...flags: string[]): Promise<void> {
  await lab.stop("m1");
  lab.adopt({ ...lab.lab, daemonFlags: { m1: flags } });
  await lab.start("m1");
}

async function sql(statement: string): Promise<string> {
  const words = [clientProgram("psql"), "-h", lab.address("m1"), "-U", "postgres", "-Atc", statement];
  return eventually(async () => {
    const { code, stdout } = await lab.on("m1", words);
    return code === 0 ? stdout.trim() : undefined;
  });
}

test("nginx serves a secret on port 80 and logs to /dev/stdout", async () => {
  const archive = writeTar([
    ...programFiles("/", ["usr/sbin/nginx"]),
    ...accountFiles({ user: "www", home: "/" }),
    { path: "var/lib/nginx", type: "5", mode: 0o755 },
    file("etc/motd", "hello"),
  ]);
  await lab.run("import", "--change", 'CMD ["/usr/sbin/nginx"]', write("nginx.tar", archive), "tsswarm/nginx:1");
  await lab.run("secret", "create", "page", write("page", "for www only"));
  await lab.run("config", "create", "conf", write("conf", NGINX_CONF));
  await lab.create(
    "web",
    ...["--userns", "private", "--publish", "8080:80", "--secret", "source=page,uid=999,gid=999,mode=0400"],
    ...["--config", "source=conf,target=/etc/nginx/nginx.conf", "--health-interval", "1s"],
    ...["--health-cmd", "wget -qO- http://127.0.0.1/page", "tsswarm/nginx:1"],
  );
  const { id, pid } = await containerOf("web");
  assert.equal(await eventually(() => lab.http("m1", `http://${lab.address("m1")}:8080/page`)), "for www only");
  const [worker = ""] = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ");
  assert.deepEqual([hostUidOf(pid), hostUidOf(worker)], [ROOT, ROOT + 999]);
  const owners = ["stat", "-c", "%u:%g %a", "/run/secrets/page", "/etc/nginx/nginx.conf"];
  assert.equal(await lab.run("exec", id, ...owners), "999:999 400\n0:0 444\n");
  assert.match(await lab.run("service", "logs", "web"), /GET \/page/);
  assert.match(await lab.run("top", id), new RegExp(`^${ROOT + 999} .*nginx: worker`, "m"));
  assert.match(await lab.run("stats", "--no-stream", id), /web\.1/);
  for (const command of ["pause", "unpause"]) await lab.run(command, id);
});

test("PostgreSQL's volume with a size goes back and forth between the modes", async () => {
  const changes = IMAGE_CHANGES.flatMap((change) => ["--change", change]);
  await lab.run("import", ...changes, write("postgres.tar", postgresArchive()), "tsswarm/postgres:1");
  await lab.create(
    "db",
    ...["--userns", "private", "--publish", "5432:5432", "--health-interval", "1s", "--health-start-period", "2m"],
    ...["--mount", `source=data,target=${DATA_DIR},volume-opt=size=512m`],
    ...["--health-cmd", "pg_isready -h 127.0.0.1", "tsswarm/postgres:1"],
  );
  for (const [row, mode] of ["private", "host", "private"].entries()) {
    if (row > 0) await lab.run("service", "update", "--quiet", "--userns", mode, "db");
    assert.equal(hostUidOf((await containerOf("db")).pid), (mode === "host" ? 0 : ROOT) + 999);
    await sql(`INSERT INTO ledger VALUES (${row}, '${mode}') ON CONFLICT DO NOTHING`);
    const dir = (await lab.run("volume", "inspect", "--format", "{{.Mountpoint}}", "data")).trim();
    for (const name of ["PG_VERSION", "postmaster.pid"]) assert.equal(statSync(`${dir}/${name}`).uid, 999);
  }
  assert.equal(await sql("SELECT string_agg(payload, ' ' ORDER BY id) FROM ledger"), "private host private");
  await lab.remove("db");
});

test("with --userns-remap, adopted tasks keep working and new containers get a user namespace", async () => {
  const { id } = await containerOf("web");
  assert.doesNotMatch(await lab.run("info", "--format", "{{json .SecurityOptions}}"), /userns/);
  await restartDaemon("--userns-remap", "default");
  assert.match(await lab.run("info", "--format", "{{json .SecurityOptions}}"), /name=userns/);
  assert.equal((await containerOf("web")).id, id);
  await lab.run("cp", write("copied", "x"), `${id}:/etc/copied`);
  assert.equal(await lab.run("exec", "-u", "www", id, "stat", "-c", "%u", "/etc/copied"), "0\n");
  assert.match(await lab.run("diff", id), /^A \/etc\/copied$/m);

  const rootIn = async (...flags: string[]): Promise<string> =>
    (await lab.run("run", ...flags, "tsswarm/nginx:1", "awk", "{print $2}", "/proc/self/uid_map")).trim();
  assert.deepEqual([await rootIn("--rm"), await rootIn("--name", "plain", "--userns", "host")], [`${ROOT}`, "0"]);
  assert.equal(await lab.run("container", "inspect", "--format", "{{.HostConfig.UsernsMode}}", "plain"), "host\n");
  await lab.create("host", "--network", "host", "--restart-condition", "none", "tsswarm/nginx:1");
  const error = await lab.until((view) => view.tasks("host").find(({ status }) => status.error !== "")?.status.error);
  assert.match(error, /--network host cannot be used in a user namespace.*--userns host/);
});

test("with --userns-remap, a build's steps run in a user namespace and its layers are not shifted", async () => {
  mkdirSync(`${lab.scratch}/context`);
  write("context/input", "from the context\n");
  const dockerfile = `FROM tsswarm/nginx:1
RUN --mount=type=secret,id=key,uid=999 --mount=type=cache,target=/cache --mount=target=/context \\
  awk '{print $2}' /proc/self/uid_map > /out && touch /cache/x && chown www /out && \\
  stat -c %u /run/secrets/key /cache/x /context/input >> /out
RUN --network=host awk '{print $2}' /proc/self/uid_map >> /out
`;
  write("context/Dockerfile", dockerfile);
  const flags = ["--secret", `id=key,src=${write("key", "k")}`, "--allow", "network.host"];
  await lab.run("build", "-t", "tsswarm/built:1", ...flags, `${lab.scratch}/context`);
  const output = await lab.run(
    "run",
    "--rm",
    "--userns",
    "host",
    "tsswarm/built:1",
    "sh",
    "-c",
    "stat -c %u /out; cat /out",
  );
  assert.deepEqual(output.trim().split("\n").map(Number), [999, ROOT, 999, 0, 0, ROOT]);
});
