// The dashboard's views of routes, certificates, traffic and autoscaling, in a browser.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { checkPage, launchBrowser, openPage, startDashboardOn } from "../cluster/dashboard/support/browser.ts";
import { row } from "../cluster/dashboard/support/tables.ts";
import { openViewer } from "../cluster/dashboard/support/viewer.ts";
import { until } from "../cluster/support/network-containers.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const lab = await openTestLab({ name: "hdash", workers: 1 });
const browser = await launchBrowser();
const page = await openPage(browser, (await startDashboardOn(lab, "m1")).link);

test("the dashboard shows routes, their problems, traffic and scaling, to viewers and for a past time too", async (t) => {
  await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Routes" }).click();
  await page.getByText("No routes").waitFor();

  // Another process has the HTTP port on w1.
  const listen = 'require("http").createServer((_, response) => response.end("held")).listen(80)';
  const holder = spawn("nsenter", [
    `--net=/run/netns/${labNodePaths(lab.lab.name, "w1").netns}`,
    process.execPath,
    "-e",
    listen,
  ]);
  t.after(() => holder.kill());
  await until(async () => (await lab.http("w1", `http://${lab.address("w1")}/`)) === "held");
  const routes = ["shop.test:80,tls=internal,http=allow", "*.shop.test/api:80,tls=none,sticky"].flatMap((route) => [
    "--route",
    route,
  ]);
  await lab.create("shop", ...routes, "--autoscale", "min=1,max=2,requests=1", DEMO);

  const shop = row(page, "Routes", "tls=internal");
  await shop.getByText(/Internal CA, expires in/).waitFor();
  const link = shop.getByRole("link", { name: "shop.test" });
  assert.deepEqual(
    [await link.getAttribute("href"), await link.getAttribute("rel")],
    ["https://shop.test", "noopener noreferrer"],
  );
  assert.deepEqual(await row(page, "Routes", "*.shop.test/api").getByRole("link").allTextContents(), ["shop"]);
  await row(page, "Routers", "w1")
    .getByText(/\b80\b/)
    .waitFor();
  await row(page, "Routers", "m1").getByText("Serving").waitFor();
  await checkPage(page);
  await page.goto("/");
  await page.getByRole("link", { name: /Router failing\s*w1/ }).waitFor();

  const viewer = await openViewer(browser, lab);
  await viewer.goto("/services/shop/charts");
  const latency = viewer.getByRole("img", { name: /^Latency chart. Median: latest/ });
  await until(async () => {
    await lab.on("m1", ["curl", "-s", "-m", "20", "-H", "Host: shop.test", `http://${lab.address("m1")}/?[1-20]`]);
    return (await latency.count()) === 1 && (await lab.run("service", "ls")).includes("/2");
  });
  await checkPage(viewer);

  for (const each of [page, viewer]) {
    await each.goto("/services/shop");
    const tabs = each.getByRole("navigation", { name: "Sections" });
    await tabs.getByRole("link", { name: "Routes" }).click();
    await row(each, "Routes", "tls=internal").getByText("Valid").waitFor();
    await tabs.getByRole("link", { name: "Scaling" }).click();
    await each
      .getByRole("region", { name: "Autoscaling" })
      .getByText(/From 1 to 2.*requests\/s/)
      .waitFor();
    await row(each, "Scaling", "1 → 2")
      .getByText(/requests\/s/)
      .waitFor();
  }

  const at = new Date().toISOString();
  await lab.run("service", "rm", "shop");
  await page.goto(`/services/shop/scaling?at=${at}`);
  await row(page, "Scaling", "1 → 2").waitFor();
  await checkPage(page);
  await page.goto(`/routes?at=${at}`);
  await page.getByText("shown only for the present").waitFor();
  await row(page, "Routes", "tls=internal").waitFor();
  await checkPage(page);
});
