// The dashboard's pages for networks, volumes and secrets, and its timeline, in a browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Locator, Page } from "playwright-core";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { row, untilTexts } from "../cluster/dashboard/support/tables.ts";
import { openViewer } from "../cluster/dashboard/support/viewer.ts";

const MARKUP = "<img src=x onerror=alert(1)><b>bold</b>";
const VALUES = ["first-secret-value", "second-secret-value", "content-of-a-config"] as const;

const lab = await openTestLab({ name: "dres", workers: 1 });

async function store(input: string, ...words: readonly string[]): Promise<void> {
  const { code, stderr } = await lab.tsswarm("m1", [...words, "-"], { input });
  assert.equal(code, 0, stderr);
}

await lab.run("network", "create", "--subnet", "10.99.0.0/24", "--label", `note=${MARKUP}`, "back");
await store(VALUES[0], "secret", "create", "password");
await store(VALUES[2], "config", "create", "spare");
await lab.create(
  "db",
  ...["--network", "back", "--secret", "password", "--mount", "source=data,target=/data", "--publish", "8080:80"],
  ...["--constraint", "node.hostname==w1", "--stop-grace-period", "1ms", "--update-monitor", "1s"],
  ...[DEMO, "sh", "-c", "head -c 2000000 /dev/urandom > /data/file; exec sleep 9999"],
);
const browser = await launchBrowser();
const page = await openPage(browser, (await startDashboardOn(lab, "m1")).link);
const frames: string[] = [];
record(page);
await lab.untilRunning("db", 1);

function record(recorded: Page): void {
  recorded.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => frames.push(payload.toString())));
}

const card = (name: string): Locator => page.getByRole("region", { name, exact: true });
const select = (name: string): Locator => page.getByRole("combobox", { name, exact: true });
const event = (text: string): Locator => card("Events").getByRole("listitem").filter({ hasText: text });

test("a network shows the services and tasks that use it, and markup in its label stays text", async () => {
  await page.goto("/networks");
  await untilTexts(row(page, "Networks", "10.99.0.0/24").getByRole("link"), ["back", "db"]);
  await row(page, "Published ports", "8080/tcp").getByRole("link", { name: "db" }).waitFor();
  await page.getByRole("link", { name: "back", exact: true }).click();
  await row(page, "Services", "db").getByText("10.99.0.").waitFor();
  await untilTexts(row(page, "Tasks", "10.99.0.").getByRole("link"), ["db.1", "w1"]);
  await card("Address usage")
    .getByText(/^\d of 253 in use/)
    .waitFor();
  await card("Settings").getByText(`note=${MARKUP}`).waitFor();
  assert.equal(await page.locator("main img, main b").count(), 0);
  await checkPage(page);
  await page.goto("/networks/other");
  await page.getByText("network other not found").waitFor();
});

test("the doctor's matrix shows each direction of a path", async () => {
  const cell = (name: string): Locator => card("Network doctor").getByRole("cell", { name });
  await page.goto("/networks");
  await page.getByRole("button", { name: "Run the doctor" }).click();
  await cell("m1 to w1: OK").waitFor();
  await cell("w1 to m1: OK").waitFor();
  await checkPage(page);
  const rules = "table inet blocked { chain in { type filter hook input priority -10; udp dport 4789 drop; }; }";
  assert.equal((await lab.on("w1", ["nft", rules])).code, 0);
  await page.getByRole("button", { name: "Run again" }).click();
  await cell("m1 to w1: VXLAN lost").waitFor();
  await cell("w1 to m1: OK").waitFor();
  await page.getByRole("list", { name: "Findings" }).getByText(/4789/).first().waitFor();
  await checkPage(page);
  assert.equal((await lab.on("w1", ["nft", "delete table inet blocked"])).code, 0);
});

test("a volume shows its node, its service and its size", async () => {
  await page.goto("/volumes");
  const volume = row(page, "Volumes", "data");
  await untilTexts(volume.getByRole("link"), ["data", "w1", "db"]);
  await volume.getByText("No backup").waitFor();
  await volume.getByText("Available", { exact: true }).waitFor();
  await page.getByRole("button", { name: "Measure sizes" }).click();
  await volume.getByText(/^2(\.\d+)?MB$/).waitFor();
  await checkPage(page);
  await select("Use").selectOption("Unused");
  await page.getByText("Nothing matches").waitFor();
});

test("a secret shows its services and versions", async () => {
  await page.goto("/secrets");
  const secret = row(page, "Secrets", "password");
  await untilTexts(secret.getByRole("listitem"), ["db /run/secrets/password version 1"]);
  await row(page, "Configs", "spare").getByText("Unused").waitFor();
  await store(VALUES[1], "secret", "set", "--detach", "password");
  await untilTexts(secret.getByRole("listitem"), ["db /run/secrets/password version 2"]);
  await secret.getByRole("button", { name: "Version 2 of password" }).click();
  await page.getByRole("list", { name: "Retained versions" }).getByText("Version 1,").waitFor();
  await checkPage(page);
});

test("the timeline shows events with their author as they happen, and filters them", async () => {
  await page.goto("/timeline");
  await event("Service db created").getByText("by root on m1").waitFor();
  await lab.run("service", "create", "--detach", "--name", "late", "--replicas", "0", DEMO);
  await event("Service late created").getByText("by root on m1").waitFor();
  await event("Service late created").getByRole("button", { name: "Attributes" }).click();
  await event("Service late created").getByText("service create", { exact: true }).waitFor();
  await checkPage(page);
  await select("Type").selectOption("Services");
  await select("Author").selectOption("root on m1");
  await page.getByRole("searchbox").fill("created");
  await page.reload();
  await untilTexts(card("Events").locator(".timeline-phrases"), ["Service late created", "Service db created"]);
});

test("the time slider shows the cluster as it was, on every page", async () => {
  const services = page.getByRole("list", { name: "Services then" }).getByRole("link");
  const slider = page.getByRole("slider", { name: "Time" });
  await lab.remove("late");
  await page.goto("/timeline");
  await slider.press("Home");
  await page.getByText("There were no services.").waitFor();
  await card("Changed since then").getByText("Service db added").waitFor();
  await slider.press("End");
  await card("Past time").waitFor({ state: "detached" });

  await event("Service late created").getByRole("button", { name: "View at this time" }).click();
  await untilTexts(services, ["db", "late"]);
  await card("Changed since then").getByText("Service late removed").waitFor();
  await checkPage(page);
  await services.getByText("late").click();
  await page.getByText("No tasks").first().waitFor();
  assert.equal(await page.getByRole("button", { name: "Scale" }).count(), 0);
  await page.getByRole("button", { name: "Back to live" }).click();
  await page.getByText("There is no service late").waitFor();

  await page.goto("/timeline");
  await event("Service db created").getByRole("button", { name: "View at this time" }).click();
  await untilTexts(services, ["db"]);
  await page.getByRole("link", { name: "Secrets", exact: true }).click();
  await untilTexts(row(page, "Secrets", "password").getByRole("listitem"), ["db /run/secrets/password version 1"]);
  await row(page, "Configs", "spare").waitFor();
  await checkPage(page);
  await page.goto("/services?at=2001-01-01T00:00:00Z");
  await card("Past time").getByText("is too long ago").waitFor();
  await checkPage(page);
});

test("a viewer sees the resources and the timeline, and the daemon's denial of the doctor", async () => {
  const viewer = await openViewer(browser, lab);
  record(viewer);
  for (const [path, text] of [
    ["/services/db/settings", "Restart policy"],
    ["/services/db/revisions", "Differences"],
    ["/networks/back", "of 253 in use"],
    ["/volumes", "No backup"],
    ["/volumes/data", "The data is here"],
    ["/secrets", "/run/secrets/password"],
    ["/timeline", "Service db created"],
  ] as const) {
    await viewer.goto(path);
    await viewer.getByText(text).waitFor();
    assert.deepEqual(await viewer.getByRole("alert").allTextContents(), [], path);
  }
  await viewer.getByRole("listitem").filter({ hasText: "Service late created" }).getByRole("button").first().click();
  await untilTexts(viewer.getByRole("list", { name: "Services then" }).getByRole("link"), ["db", "late"]);
  await viewer.getByRole("region", { name: "Changed since then" }).getByText("Service late removed").waitFor();
  await viewer.goto("/networks");
  await viewer.getByRole("button", { name: "Run the doctor", disabled: true }).press("Enter");
  await viewer.getByText("This requires the admin role, and you are a viewer.").waitFor();
  await viewer.close();
});

test("no page has received the content of a secret or config", () => {
  const received = frames.join("\n");
  assert.match(received, /\/run\/secrets\/password/);
  for (const value of VALUES) {
    const bytes = Buffer.from(value);
    const indexed = JSON.stringify(Uint8Array.from(bytes));
    for (const form of [value, bytes.toString("base64url"), bytes.toString("hex"), bytes.join(","), indexed])
      assert.ok(!received.includes(form), `the page received ${form}`);
  }
});
