// Compose files that work on one host and can break on several. They work under `up`. Under `stack deploy`, they work
// too, or the plan and the deploy say why not.

import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { IMAGE, on } from "./samples/sample.ts";
import { Project } from "./support/project.ts";

const lab = await openTestLab({ name: "nodes", workers: 2 });
const DEPLOY = ["stack", "deploy", "-c", "compose.yml"];

/** Checks the plan and the deploy of a second stack from the project, and removes that stack. */
async function assertDeployNotes(project: Project, stack: string, note: RegExp): Promise<void> {
  for (const flag of ["--plan", "--detach"]) assert.match(await project.run(...DEPLOY, flag, stack), note);
  await lab.run("stack", "rm", stack);
}

suite("on three nodes", { concurrency: 4 }, () => {
  test("no node sees the directory in which the client finds the project", async () => {
    const project = new Project(lab, "hidden", {
      "compose.yml": `services: { look: { ${IMAGE}, volumes: ["..:/home:ro"], deploy: { mode: global } } }`,
    });
    await project.run(...DEPLOY, "hidden");
    for (const { id } of await lab.untilRunning("hidden_look", 3))
      assert.doesNotMatch(await lab.run("exec", id, "ls", "/home"), /hidden/);
  });

  test("a bridge network connects services on different nodes", async () => {
    const project = new Project(lab, "bridge", {
      "compose.yml": `
services:
  app: { ${IMAGE}, ${on("w1")}, networks: [inner] }
  db: { ${IMAGE}, ${on("w2")}, networks: [inner] }
networks:
  inner: { driver: bridge }`,
    });
    await project.run("up");
    assert.match(await project.exec("app", "wget -qO- http://db/"), /^task: bridge_db\.1\b/m);
    await assertDeployNotes(project, "split", /yml:6: .*connects only the tasks on the same node.*"tsswarm up"/);
  });

  test("a missing data directory is created", async () => {
    const project = new Project(lab, "data", {
      "compose.yml": `services: { web: { ${IMAGE}, restart: unless-stopped, volumes: ["./data:/data"] } }`,
    });
    await project.run("up");
    assert.equal(await project.exec("web", "touch /data/new; ls -A /data"), "new\n");
    await assertDeployNotes(project, "missing", /yml:1: .*\.\/data does not exist.*"tsswarm up"/);
  });

  test("a read-only bind has its files on the task's next node", async () => {
    const project = new Project(lab, "conf", {
      "compose.yml": `name: conf\nservices: { web: { ${IMAGE}, volumes: ["./settings:/settings:ro"] } }`,
      "settings/main.conf": "value",
    });
    await project.run("up");
    await lab.run("service", "update", `--constraint-add=node.hostname!=${await project.nodeOf("web")}`, "conf_web");
    assert.equal(await project.exec("web", "cat /settings/main.conf"), "value");
    await assertDeployNotes(project, "empty", /yml:2: .*\.\/settings is not sent to the nodes.*"tsswarm up"/);
  });

  test("a health check reaches its own service", async () => {
    const project = new Project(lab, "health", {
      "compose.yml": `
name: health
services:
  files:
    ${IMAGE}
    healthcheck: { test: [CMD, wget, -qO, /dev/null, "http://files/"], interval: 2s, timeout: 5s, retries: 3 }`,
    });
    await project.run("up");
    await lab.untilRunning("health_files", 1);
    await assertDeployNotes(project, "unhealthy", /yml:6: .*the health check calls files.*"tsswarm up"/);
  });

  test(".env is read, or the error that its variables cause names it", async () => {
    const project = new Project(lab, "env", {
      ".env": "STORE=./store\nPASSWORD=value\n",
      "store.yml": `services: { web: { ${IMAGE}, volumes: ["\${STORE}:/store"] } }`,
      "password.yml": `services: { web: { ${IMAGE}, environment: ["PASSWORD=\${PASSWORD:?}"] } }`,
      "store/item": "",
    });
    await project.run("up", "-f", "store.yml", "-f", "password.yml");
    assert.equal(await project.exec("web", "echo $PASSWORD /store/*"), "value /store/item\n");
    for (const name of ["store", "password"]) {
      const { code, stderr } = await project.tsswarm(["stack", "deploy", "--plan", "-c", `${name}.yml`, "unread"]);
      assert.equal(code, 1);
      assert.match(stderr, /is set only in \.env, .*--env-file \.env.*"tsswarm up"/);
    }
  });

  test("an automatic address is not one that a later service fixes", async () => {
    const [stack, subnet] = ["fixed", "10.213.0"];
    const project = new Project(lab, stack, {
      "compose.yml": `
services:
  resolver: { ${IMAGE}, networks: { inner: { ipv4_address: ${subnet}.200 } } }
  web: { ${IMAGE}, depends_on: [resolver], networks: [inner] }
  relay: { ${IMAGE}, depends_on: [web], networks: { inner: { ipv4_address: ${subnet}.201 } } }
networks:
  inner: { ipam: { config: [{ subnet: ${subnet}.0/24 }] } }`,
    });
    await project.run("up");
    const pages = await project.exec("web", `wget -qO- http://${subnet}.200/ http://${subnet}.201/`);
    assert.deepEqual(pages.match(/(?<=^task: )\w+/gm), [`${stack}_resolver`, `${stack}_relay`]);
  });

  for (const [index, command] of [DEPLOY, ["up", "-p"]].entries()) {
    test(`${command[0]}: a setup job writes to the copy that the services use`, async () => {
      const project = new Project(lab, `job${index}`, {
        "compose.yml": `
services:
  configure: { ${IMAGE}, entrypoint: [sh, -c, "echo done >>/site/settings"], volumes: ["site:/site"] }
  worker: { ${IMAGE}, volumes: ["site:/site"] }
  web: { ${IMAGE}, volumes: ["site:/site"], depends_on: { configure: { condition: service_completed_successfully } } }
volumes: { site: {} }`,
      });
      await project.run(...command, `job${index}`);
      for (const service of ["web", "worker"])
        assert.equal(await project.exec(service, "cat /site/settings"), "done\n");
    });
  }
});
