// What binds and anonymous volumes become under `up`, and what `stack deploy` says about them.

import assert from "node:assert/strict";
import { rmSync, symlinkSync, truncateSync } from "node:fs";
import { test } from "node:test";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { BoundProject } from "./support/bound-project.ts";

test("each kind of relative bind gets its storage, and a second up changes nothing", async (t) => {
  const web = ["./conf:/conf:ro", "./acme.json:/acme.json", "./none:/none:ro", "./new.d:/new"];
  const project = new BoundProject(t, { web, db: ["./db:/db"] }, { "conf/a": "", "acme.json": "", "db/b": "" });
  const ignore = "--ignore=missing_binds";
  await project.up("--plan", ignore);
  assert.equal(project.uploads.size, 0);
  const output = await project.up(ignore);
  assert.match(output, /yml:2: \.\/acme.json is stored in volume shop_file.acme_x2e_json, .* add :ro/);
  assert.match(output, /\.\/none does not exist, so the service would read an empty directory/);
  assert.match(output, /\.\/new.d is stored in volume shop_dir.new_x2e_d, which starts empty/);
  assert.deepEqual(project.mounts("web"), [
    web[0],
    "shop_file.acme_x2e_json/files:/acme.json",
    web[2],
    "shop_dir.new_x2e_d:/new",
  ]);
  const kinds = project.mountsOf("web").map(({ image, volumeNoCopy }) => [image?.files?.privateCopy, volumeNoCopy]);
  assert.deepEqual(kinds.map(String), ["false,false", ",true", "false,false", ",true"]);
  assert.deepEqual([project.sent("web"), project.sent("db")], [["a"], ["b"]]);
  const again = await project.up(ignore);
  assert.match(again, /is up to date/);
  assert.doesNotMatch(again, /Sent|cluster's copy/);
});

test("spellings, symlinks, includes, extends and inactive profiles share one volume", async (t) => {
  const files = {
    "data/key": "",
    "sub/part.yml": "services: {part: {image: 'part:1', volumes: ['../data/x:/x']}}",
    "sub/base.yml": "services: {base: {volumes: ['../data/key:/key:ro']}}",
  };
  const project = new BoundProject(t, {}, files);
  symlinkSync("data", `${project.dir}/link`);
  const web = ["./sub/../data/:/a:ro", "./link/y:/b:ro", "../shop/data:/c:ro"];
  const tool = { profiles: ["tools"], volumes: [{ type: "bind", source: "data", target: "/d" }] };
  project.edit({ web, tool, app: { extends: { file: "sub/base.yml", service: "base" } } }, "include: [sub/part.yml]");
  await project.up();
  assert.deepEqual(
    ["web", "part", "app"].flatMap((name) => project.mounts(name)),
    [":/a:ro", "/y:/b:ro", ":/c:ro", "/x:/x", "/key:/key:ro"].map((rest) => `shop_dir.data${rest}`),
  );
  assert.ok(project.mountsOf("part")[0]?.volumeCreateSubpath);
  assert.ok(!project.mountsOf("app")[0]?.volumeCreateSubpath);
});

test("a read-only parent shows a writable child's volume, and has all mount points", async (t) => {
  const web = ["./site:/site:ro", "./extra:/site/extra:ro", "/site/cache"];
  const files = { "site/index": "", "site/uploads/a": "", "site/cache/b": "", extra: "" };
  const project = new BoundProject(t, { web, app: ["./site/uploads:/uploads"] }, files);
  await project.up();
  assert.equal(project.mounts("web")[1], "shop_dir.site.uploads:/site/uploads:ro");
  assert.deepEqual(project.sent("web"), ["cache/", "extra", "index", "uploads/"]);
});

test("data stays in its volume after down, in another checkout, with :ro and under a new parent", async (t) => {
  const project = new BoundProject(t, { db: ["./data/db:/db"] }, { "data/db/a": "" });
  await project.up();
  await project.cluster.remove();
  project.dir += "-copy";
  project.edit({ db: ["./data/db:/db:ro"], all: [".:/all"] });
  await project.up();
  assert.deepEqual(project.mounts("db"), ["shop_dir.data.db:/db:ro"]);
  assert.deepEqual(project.mounts("all"), ["shop_dir._x2e_:/all", "shop_dir.data.db:/all/data/db"]);
  project.edit({ all: ["./logs:/logs"] });
  assert.match(
    await project.up("--remove-orphans", "--keep=."),
    /volume shop_dir.data.db keeps the data of \.\/data\/db/,
  );
  assert.deepEqual(project.mounts("all"), ["shop_dir._x2e_/logs:/logs"]);
});

test("a new bind inside a volume gets its files, and a checkout without its file replaces no task", async (t) => {
  const db = ["./db:/db", "./db/a:/a:ro"];
  const project = new BoundProject(t, { db }, { "db/a": "" });
  await project.up();
  project.write({ "db/init/b": "" });
  project.edit({ db, web: ["./db/init:/init:ro"] });
  await project.up();
  assert.deepEqual(project.filesIn("shop_dir.db"), { a: "", "init/b": "" });
  const taskIds = (): readonly string[] => project.cluster.fake.view.tasks.all().map(({ id }) => id);
  const before = taskIds();
  rmSync(`${project.dir}/db`, { recursive: true });
  await project.up();
  assert.deepEqual(taskIds(), before);
});

test("settings under a key that no directory has get a note", async (t) => {
  const project = new BoundProject(t, {});
  project.edit({ db: ["./data/db:/db", "dir.own:/own"] }, "volumes: {dir.data: {}, dir.data.db: {}, dir.own: {}}");
  assert.deepEqual((await project.up("--plan")).match(/\S+ has no effect.*/g), [
    "dir.data has no effect: the directories' keys are dir.data.db",
  ]);
});

test("a replacement needs a writable bind, a confirmation and a local directory, and a plan does none", async (t) => {
  const project = new BoundProject(t, { db: ["./db:/db"] }, { "db/a": "" });
  await project.up();
  const deployments = project.cluster.fake.view.deployments.all();
  const ends = async (flags: string, expected: number, message: RegExp): Promise<void> => {
    const { code, err } = await project.tryUp("--replace", ...flags.split(" "));
    assert.match(err, message);
    assert.equal(code, expected);
  };
  await ends("other --yes", 1, /writable binds, or a path in one \(\.\/db\)/);
  await ends("db/", 1, /moves what the services have written there in volume shop_dir\.db.* to the trash.*add --yes/s);
  await ends("db --yes --plan", 0, /moves what the services have written there in volume shop_dir\.db/);
  rmSync(`${project.dir}/db`, { recursive: true });
  await ends("db --yes", 1, /no such local directory/);
  assert.deepEqual(project.cluster.fake.view.deployments.all(), deployments);
});

test("nothing is replaced while another deploy is in progress", async (t) => {
  const project = new BoundProject(t, { db: ["./db:/db"] }, { "db/a": "" });
  await project.up();
  project.serviceWrites("shop_dir.db", { a: "rows" });
  project.cluster.fake.commit((tx) => {
    for (const each of tx.deployments.all()) tx.deployments.update({ ...each, state: DeploymentState.DEPLOYING });
  });
  const { code, err } = await project.tryUp("--replace", "db", "--yes");
  assert.match(err, /stack shop is being deployed by/);
  assert.deepEqual([code, project.filesIn("shop_dir.db")], [1, { a: "rows" }]);
});

test("replacing a directory leaves a volume inside it alone", async (t) => {
  const project = new BoundProject(t, { db: ["./data/db:/db"] }, { "data/db/a": "" });
  await project.up();
  project.edit({ db: ["./data/db:/db"], all: ["./data:/data"] });
  await project.up();
  project.serviceWrites("shop_dir.data.db", { a: "rows" });
  await project.up("--replace", "data", "--yes");
  assert.deepEqual(project.filesIn("shop_dir.data.db"), { a: "rows" });
});

test("a renamed service takes over its directory only with --remove-orphans, and orphans are noted", async (t) => {
  const project = new BoundProject(t, { db: ["./db:/db"], tool: [] });
  await project.up();
  project.edit({ sql: ["./db:/db"], tool: { profiles: ["tools"] } });
  assert.match((await project.tryUp()).err, /file lacks \(shop_db\).*nothing was changed.*with --remove-orphans/s);
  assert.doesNotMatch(await project.up("--remove-orphans"), /file lacks/);
  assert.deepEqual(project.mounts("sql"), ["shop_dir.db:/db"]);
});

test("a file that was missing at first replaces its volume after a confirmation", async (t) => {
  const project = new BoundProject(t, { web: ["./app.ini:/app.ini"] });
  await project.up();
  project.write({ "app.ini": "" });
  assert.match(
    (await project.tryUp()).err,
    /from volume shop_dir.app_x2e_ini to .*volume shop_file.app_x2e_ini.*add --yes/s,
  );
  await project.up("--yes");
  assert.deepEqual(project.mounts("web"), ["shop_file.app_x2e_ini/files:/app.ini"]);
});

test("one run lists all obstacles, including paths outside the project, and uploads nothing", async (t) => {
  const services = {
    a: [{ type: "bind", source: "./none", target: "/x" }],
    b: ["../outer:/x:ro"],
    c: ["./link:/x"],
    d: ["./huge:/x", "./huge/part:relative"],
  };
  const project = new BoundProject(t, {}, { "../outer/a": "", "../other/a": "", "huge/a": "" });
  project.edit(services, "volumes: {dir.huge.part: {}}");
  symlinkSync("../other", `${project.dir}/link`);
  truncateSync(`${project.dir}/huge/a`, 2 ** 36);
  const { code, err } = await project.tryUp();
  for (const line of [
    /:2: .*not exist/,
    /:3: .*fs.read/,
    /:4: .*fs.read/,
    /:5: .*larger/,
    /:5: .*absolute/,
    /:6: .*declare dir.huge /,
  ])
    assert.match(err, line);
  assert.deepEqual([code, project.uploads.size], [1, 0]);
  project.edit({ b: services.b, c: services.c }, "volumes: {dir.link: {labels: {tier: gold}}}");
  await project.up("--allow", `fs.read=${project.dir}/..`);
  assert.deepEqual([project.mounts("b"), project.mounts("c")], [["../outer:/x:ro"], ["shop_dir.link:/x"]]);
  assert.equal(project.mountsOf("c")[0]?.volumeLabels["tier"], "gold");
});

test("host paths get warnings, unless they are the system's or the services are pinned", async (t) => {
  const deploy = { placement: { constraints: ["node.id==n1"] } };
  const system = ["/etc/localtime:/etc/localtime:ro", "/dev/net/tun:/dev/net/tun", "/lib/modules:/lib/modules"];
  const project = new BoundProject(t, {
    a: { deploy, volumes: ["/m:/m"] },
    b: { deploy, volumes: ["/m:/m"] },
    c: system,
    d: system,
  });
  assert.equal((await project.tryUp("--plan")).err, "");
  const volumes = "volumes: {v: {driver_opts: {type: none, o: bind, device: ./v}}}";
  project.edit({ a: ["~/m:/m:ro"], b: ["~/m/tv:/tv"], c: ["${PWD}/x:/x", "v:/v"] }, volumes);
  const output = await project.up("--ignore=same_node");
  assert.doesNotMatch(output, /shop_a: tasks that use/);
  assert.match(output, /services a, b may run on different nodes, each with its own \/home\/ann\/m\/tv$/m);
  assert.match(output, /to send it with the stack, write \.\/x/);
  assert.match(output, /mount \.\/v instead of the volume/);
  assert.equal(project.mountsOf("c")[1]?.volumeOptions["device"], `${project.dir}/v`);
});

test("a single replica keeps its anonymous volumes, also after a failed lookup and when it is scaled", async (t) => {
  const project = new BoundProject(t, { db: ["/own"], web: { scale: 2 } });
  project.imageVolumes = { paths: ["/var/db", "/own"] };
  await project.up();
  const kept = ["shop_anon.db.own.{{.Task.Slot}}:/own", "shop_anon.db.var.db.{{.Task.Slot}}:/var/db"];
  assert.deepEqual([project.mounts("db"), project.mounts("web")], [kept, []]);
  project.imageVolumes = undefined;
  assert.match(await project.up(), /up to date/);
  project.edit({ db: { scale: 2, volumes: ["/own"], "x-tsswarm": { anonymous_volumes: "keep" } }, added: [] });
  await project.up();
  assert.deepEqual(project.mounts("db"), kept);
});

test("stack deploy and its plan note a missing directory and a read-only relative bind", async (t) => {
  const project = new BoundProject(t, {}, { "settings/main.conf": "" });
  for (const flags of [["--plan"], []]) {
    project.edit({ web: ["./data:/data"] });
    assert.match(
      (await project.stackDeploy(...flags)).err,
      /:2: \.\/data does not exist.*rejects the task.*"tsswarm up"/,
    );
    project.edit({ web: ["./settings:/settings:ro"] }, "name: app");
    assert.match(
      (await project.stackDeploy(...flags)).err,
      /:2: \.\/settings is not sent.*rejects the task.*"tsswarm up"/,
    );
  }
  assert.deepEqual(project.mounts("web"), [`${project.dir}/settings:/settings:ro`]);
});

test("files outside the project are sent only with --allow", async (t) => {
  const project = new BoundProject(t, {}, { ".git/HEAD": "", "config/a": "", "../.ssh/key": "A=1", "../.aws/key": "" });
  project.dir += "/docker";
  project.edit({ a: ["../../.ssh:/x:ro"], b: ["./link:/x"], c: { env_file: "../../.ssh/key" } });
  symlinkSync("../../.aws", `${project.dir}/link`);
  const { code, err } = await project.tryUp();
  for (const line of [/:2: .*fs.read/, /:3: .*fs.read/, /:4: .*fs.read/]) assert.match(err, line);
  assert.deepEqual([code, project.uploads.size], [1, 0]);
  const flags = new Set(err.match(/(?<=add --allow )\S+/g));
  assert.equal(flags.size, 1, err);
  await project.up("--plan", "--allow", ...flags);
  project.edit({ a: { volumes: ["../config:/x:ro"], env_file: "/dev/null" } });
  assert.match((await project.tryUp()).err, /add --allow fs.read=\S+\/config$/m);
  await project.up("--allow", `fs.read=${project.dir}/../config`);
  assert.deepEqual(project.sent("a"), ["a"]);
});
