// Secrets, configs, routes, autoscaling, labels, shells and removal in a browser, for each role.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import type { Locator, Page } from "playwright-core";
import { printAutoscale } from "../../proto/fields/autoscale.ts";
import { FileKind } from "../../proto/gen/files.ts";
import { type NormalizedServiceSpec, normalizeService } from "../../proto/model/objects.ts";
import { routesOf } from "../../proto/model/routes/routes.ts";
import { printRoute } from "../../proto/model/routes/text.ts";
import { replicasOf } from "../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { openUser, openViewer } from "../cluster/dashboard/support/viewer.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound } from "../cluster/support/timeouts.ts";

const MARKUP = "<img src=x onerror=alert(1)>";
const TEMPLATE = `\uFEFFname={{ .Service.Name }}\r\né ${MARKUP}\r\n`;
const OPTIONS = "basic-auth=shop_users,request-header=x-token:hunter2";
const QUICK = ["--update-monitor", "100ms", "--stop-grace-period", "1ms"];

const lab = await openTestLab({ name: "setting", workers: 0 });
await store(FileKind.SECRET, "shop_key", Buffer.from("first"));
await store(
  FileKind.SECRET,
  "shop_users",
  Buffer.from(`ann:${execFileSync("openssl", ["passwd", "-apr1", "pw"], { encoding: "utf8" })}`),
);
await store(FileKind.CONFIG, "shop_template", Buffer.from(TEMPLATE));
await store(FileKind.CONFIG, "binary", Buffer.from([0xff, 0xfe]));
await store(FileKind.CONFIG, "mixed", Buffer.from("a\r\nb\n"));
await lab.create(
  "shop_web",
  ...QUICK,
  ...["--label", `${STACK_LABEL}=shop`, "--userns", "private", "--secret", "shop_key", "--config", "shop_template"],
  ...["--route", `shop.test:80,tls=none,${OPTIONS}`, DEMO],
);
await lab.create(
  "blog_db",
  ...QUICK,
  ...["--label", `${STACK_LABEL}=blog`, "--constraint", "node.labels.disk==ssd"],
  ...["--mount", "src=posts,dst=/data", "--route", "blog.test:80", DEMO],
);
const browser = await launchBrowser();
const admin = await openPage(browser, (await startDashboardOn(lab, "m1")).link);
const deployer = await openUser(browser, lab, [
  "dana",
  "--role",
  "deployer",
  "--stack",
  "shop",
  "--allow",
  "host=shop.test",
]);

async function store(kind: FileKind, name: string, data: Buffer): Promise<void> {
  const labels = name.startsWith("shop_") ? { [STACK_LABEL]: "shop" } : {};
  const spec = { name, labels, templateDriver: name.endsWith("template") ? "golang" : "" };
  await lab.control.createFile({ kind, spec, data }, { signal: bound() });
}

async function config(ref: string): Promise<Buffer> {
  return Buffer.from((await lab.control.getFile({ kind: FileKind.CONFIG, ref }, { signal: bound() })).data);
}

async function web(): Promise<NormalizedServiceSpec> {
  return normalizeService(await lab.control.getService({ ref: "shop_web" }, { signal: bound() })).spec;
}

async function inTask(path: string): Promise<string> {
  return lab.run("exec", (await lab.untilRunning("shop_web", 1))[0]?.id ?? "", "cat", path);
}

async function click(scope: Page | Locator, ...names: readonly string[]): Promise<void> {
  for (const name of names) await scope.getByRole("button", { name, exact: true }).click();
}

async function fill(page: Page, fields: Readonly<Record<string, string>>): Promise<void> {
  for (const [label, value] of Object.entries(fields))
    await page.getByRole("dialog").getByLabel(label, { exact: true }).fill(value);
}

/** Returns the text of the plan and the command. */
async function plan(page: Page, ...buttons: readonly string[]): Promise<string> {
  await click(page, ...buttons);
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("region", { name: "Plan" }).or(dialog.getByRole("alert")).first().waitFor();
  return dialog.innerText();
}

async function confirm(page: Page, name: string, outcome = /Finished/): Promise<void> {
  const dialog = page.getByRole("dialog");
  await click(dialog, name);
  await dialog
    .getByText(/^(Finished|Accepted)$/)
    .or(dialog.getByRole("alert"))
    .waitFor();
  assert.match(await dialog.innerText(), outcome);
  await click(dialog, "Close");
  await dialog.waitFor({ state: "detached" });
}

test("a deployer creates and sets secrets, whose values never return to the page", async () => {
  let received = "";
  deployer.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => (received += String(payload))));
  await deployer.goto("/secrets");
  await click(deployer, "New secret");
  await fill(deployer, { Name: "shop_new", Stack: "shop", Value: "swordfish" });
  await checkPage(deployer);
  assert.match(await plan(deployer, "Review"), /\+ secret shop_new/);
  await confirm(deployer, "Create");
  assert.match(await lab.run("secret", "ls", "-f", `label=${STACK_LABEL}=shop`), /shop_new/);
  await click(deployer.getByRole("row", { name: "shop_key" }), "Set value");
  await fill(deployer, { Value: "swordfish é\n" });
  assert.match(await plan(deployer, "Review"), /next deploy undoes.*shop_web: restarts.*secret set shop_key </s);
  await confirm(deployer, "Save", /Finished.*shop_web: updated/s);
  assert.equal(await inTask("/run/secrets/shop_key"), "swordfish é\n");
  await checkPage(deployer);
  const stored = await deployer.evaluate<string>("JSON.stringify([localStorage, sessionStorage, location.href])");
  assert.match(received, /secret set/);
  assert.doesNotMatch(received + stored + (await deployer.content()), new RegExp(`swordfish|${btoa("swordfish")}`));
});

test("a value that breaks a service is reported as a failure", async () => {
  await store(FileKind.SECRET, "fragile", Buffer.from("good"));
  const script = "grep -q good /run/secrets/fragile && exec sleep 9999";
  await lab.create("fragile", "--secret", "fragile", "--stop-grace-period", "1ms", DEMO, "sh", "-c", script);
  await lab.untilRunning("fragile", 1);
  await admin.goto("/secrets");
  await click(admin.getByRole("row", { name: "fragile" }), "Set value");
  await fill(admin, { Value: "bad" });
  await click(admin, "Review");
  await confirm(admin, "Save", /did not succeed.*fragile: .*paused/s);
  await lab.remove("fragile");
});

test("an edited config keeps its line endings, its byte order mark and its template", async () => {
  await deployer.goto("/secrets");
  await deployer.getByRole("link", { name: "shop_template" }).click();
  await deployer.getByText(MARKUP).waitFor();
  await checkPage(deployer);
  await click(deployer, "Edit");
  await deployer.getByRole("textbox", { name: "Content", exact: true }).press("Control+End");
  await deployer.keyboard.insertText(`${MARKUP}\n`);
  assert.match(await plan(deployer, "Review"), /stays a template.*shop_web: restarts.*\+ line 3: <img/s);
  await checkPage(deployer);
  await confirm(deployer, "Save");
  assert.equal(String(await config("shop_template")), `${TEMPLATE}${MARKUP}\r\n`);
  assert.match(await inTask("/shop_template"), /name=shop_web\r\n.*>\r\n<img/);
});

test("configs of the largest size are uploaded and edited byte for byte", async () => {
  const binary = Buffer.alloc(1_024_000, "00ff0d0a80", "hex");
  const text = Buffer.alloc(1_023_999, `${'"\\'.repeat(20)}\n`);
  for (const [name, buffer] of Object.entries({ binary, mixed: text })) {
    await admin.goto(`/secrets/configs/${name}`);
    await click(admin, "Edit");
    await admin.getByText("Replace it with a file.").waitFor();
    await admin.getByLabel("Upload a file").setInputFiles({ name: MARKUP, mimeType: "text/plain", buffer });
    await click(admin, "Review");
    await confirm(admin, "Save");
    assert.ok(buffer.equals(await config(name)));
  }
  await admin.getByText('"\\"\\').first().waitFor();
  await click(admin, "Edit");
  await admin.getByRole("textbox", { name: "Content", exact: true }).press("x");
  await click(admin, "Review");
  await confirm(admin, "Save");
  assert.ok(String(await config("mixed")) === `x${String(text)}`);
});

test("an edited route keeps its password, and maintenance is turned on and off", async () => {
  const curl = [
    "curl",
    "-so",
    "/dev/null",
    "-w",
    "%{http_code}",
    "-H",
    "Host: shop.test",
    `http://${lab.address("m1")}/app`,
  ];
  const status = async (...flags: string[]): Promise<string> => (await lab.on("m1", [...curl, ...flags])).stdout;
  await deployer.goto("/routes");
  await click(deployer, "Manage shop.test");
  await checkPage(deployer);
  await click(deployer, "Edit route");
  await deployer.getByLabel("Keep basic-auth").uncheck();
  assert.match(await plan(deployer, "Review"), /no longer asks visitors to sign in/);
  await click(deployer, "Back");
  await deployer.getByLabel("Keep basic-auth").check();
  await fill(deployer, { Path: "/app", "Add options": "strip-prefix" });
  await checkPage(deployer);
  const shown = await plan(deployer, "Review");
  assert.match(shown, /next deploy of stack shop undoes.*\+ route shop.test\/app:80/s);
  assert.doesNotMatch(await deployer.content(), /hunter2/);
  await confirm(deployer, "Update");
  assert.deepEqual(routesOf(await web()).map(printRoute), [`shop.test/app:80,tls=none,strip-prefix,${OPTIONS}`]);
  assert.equal(await status(), "401");
  for (const [name, expected] of Object.entries({ "Start maintenance": "503", "End maintenance": "200" })) {
    await click(deployer, "Manage shop.test/app", name);
    await confirm(deployer, name);
    assert.equal(await status("-u", "ann:pw"), expected);
  }
  assert.equal(await deployer.locator(":focus").getAttribute("aria-label"), "Manage shop.test/app");
});

test("a route is added and removed, but not by a deployer without the host", async () => {
  for (const [page, expected] of [
    [deployer, /Permission denied.*host=new.test/s],
    [admin, /\+ route new.test:80/],
  ] as const) {
    await page.goto("/services/shop_web/routes");
    await click(page, "Edit", "Add route");
    await fill(page, { Hosts: "new.test", "Port of the tasks": "80" });
    await page.getByLabel("Certificate").selectOption("none");
    assert.match(await plan(page, "Review"), expected);
  }
  await confirm(admin, "Add route");
  assert.equal(routesOf(await web()).map(printRoute)[1], "new.test:80,tls=none");
  await click(admin, "Manage new.test", "Remove route");
  await confirm(admin, "Remove route");
  assert.deepEqual(
    routesOf(await web()).flatMap(({ hosts }) => hosts),
    ["shop.test"],
  );
});

test("Scale starts autoscaling, edits its range, and ends it", async () => {
  await deployer.goto("/services/shop_web");
  await click(deployer, "Scale");
  await deployer.getByLabel("Scale automatically").check();
  await fill(deployer, { "Minimum replicas": "1", "Maximum replicas": "3", "CPU target": "0.5" });
  await click(deployer, "Review");
  await confirm(deployer, "Scale");
  await click(deployer, "Scale");
  await fill(deployer, { "Minimum replicas": "2" });
  await checkPage(deployer);
  assert.match(await plan(deployer, "Review"), /shop_web\.2\s+Create/);
  await confirm(deployer, "Scale");
  const { autoscale } = await web();
  assert.equal(autoscale && printAutoscale(autoscale), "min=2,max=3,cpu=0.5");
  await click(deployer, "Scale");
  await deployer.getByLabel("Scale automatically").uncheck();
  await fill(deployer, { Replicas: "1" });
  await click(deployer, "Review");
  await confirm(deployer, "Scale");
  assert.deepEqual([(await web()).autoscale, replicasOf(await web())], [undefined, 1]);
});

test("a pending task leads to its missing label, and changing that warns of the eviction", async () => {
  await admin.goto("/services/blog_db");
  await click(admin, "Edit");
  await checkPage(admin);
  await admin.keyboard.press("Escape");
  assert.match(await plan(admin, "Label m1", "Review"), /No task has to leave.*--label-add=disk=ssd m1/s);
  await confirm(admin, "Update");
  const [task] = await lab.untilRunning("blog_db", 1);
  await admin.goto(`/nodes/${task?.nodeId}`);
  await click(admin, "Edit labels");
  await fill(admin, { "Value of disk": MARKUP });
  assert.match(await plan(admin, "Review"), /tasks of blog_db must leave m1.*ssd -> <img/s);
  await checkPage(admin);
});

test("a shell runs in a new task, which is removed when its page closes", async () => {
  await deployer.goto("/services/shop_web/shell");
  await click(deployer, "Connect");
  await deployer.getByText("/ #").waitFor();
  await deployer.keyboard.type("ls /run/secrets; exit 3\n");
  await deployer.getByText("Exited with code 3").waitFor();
  await deployer.locator(".xterm-rows").getByText("shop_key").waitFor();
  await checkPage(deployer);
  await click(deployer, "Reconnect");
  await deployer.getByText("Connected", { exact: true }).last().waitFor();
  await deployer.getByText("/ #").waitFor();
  const [job] = /shop_web-run-\w+/.exec(await lab.run("service", "ls")) ?? assert.fail("the shell has no job");
  await lab.untilRunning(job, 1);
  await deployer.goto("about:blank");
  await lab.until((view) => view.tasks(job).length === 0 || undefined);
  await admin.goto("/services/blog_db/shell");
  await click(admin, "Connect");
  await admin.getByText(/--with-volumes/).waitFor();
});

test("viewers, and deployers with only a grant, get the reason instead of an action", async () => {
  await lab.run("user", "update", "--allow-add", "service=blog_db", "--allow-add", "config=mixed", "dana");
  const viewer = await openViewer(browser, lab);
  for (const [page, reason] of [
    [viewer, /you are a viewer/],
    [deployer, /no access to stack blog/],
  ] as const) {
    const disabled = (name: string): Locator => page.getByRole("button", { name, exact: true, disabled: true });
    await page.goto("/services/blog_db/routes");
    await click(page, "Manage blog.test");
    for (const name of ["Scale", "Edit route", "Start maintenance", "Remove route"]) await disabled(name).waitFor();
    await page.getByRole("link", { name: "Shell" }).click();
    await page.getByText("You cannot run commands here").waitFor();
    await click(page, "Edit");
    await disabled("Remove service").press("Enter");
    await page.locator(":popover-open", { hasText: reason }).waitFor();
    await page.goto("/nodes/m1");
    await disabled("Edit labels").waitFor();
    await page.goto("/secrets/configs/mixed");
    await page.getByText("The content is hidden").waitFor();
    await disabled("Edit").waitFor();
  }
  await checkPage(viewer);
});

test("removing a service names what is lost, needs its name, and keeps its volume", async () => {
  await admin.goto("/services/blog_db");
  assert.match(
    await plan(admin, "Edit", "Remove service"),
    /deletes its logs.*rollback of stack blog brings it back.*stack blog creates it again.*- route blog.test.*posts stays/s,
  );
  assert.ok(await admin.getByRole("dialog").getByRole("button", { name: "Remove service" }).isDisabled());
  await fill(admin, { "Type blog_db to confirm": "blog_db" });
  await checkPage(admin);
  await confirm(admin, "Remove service", /The service is removed/);
  await admin.getByText("There is no service blog_db").waitFor();
  assert.doesNotMatch(await lab.run("service", "ls"), /blog_db /);
  assert.match(await lab.run("volume", "ls"), /posts/);
});
