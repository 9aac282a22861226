// The line of key properties above a service's tabs, and the notice of a crash loop.

import type { ComponentChildren, VNode } from "preact";
import type { ServiceSummary } from "../../../api/services.ts";
import { Link, pathOf } from "../../router.tsx";
import { Notice } from "../../ui/status.tsx";
import { Time } from "../../ui/time.tsx";
import { Properties } from "../../ui/layout.tsx";
import { useUrls } from "../routes/urls.tsx";

export function Summary({ service }: { readonly service: ServiceSummary }): VNode {
  const { crash, image, job, mode, ports, replicas, revision, stack, updatedAtMs } = service;
  const urls = useUrls();
  const items: readonly (readonly [string, ComponentChildren])[] = [
    ["URL", urls(service.sites)],
    ["Replicas", replicas],
    ["Mode", mode.replace("-", " ")],
    ["Image", <span class="mono">{image}</span>],
    ["Ports", ports.length > 0 && <span class="mono">{ports.join(", ")}</span>],
    ["Stack", stack !== "" && <Link to={pathOf("stacks", stack)}>{stack}</Link>],
    ["Schedule", job !== undefined && job.schedule !== "" && <span class="mono">{job.schedule}</span>],
    ["Next run", job !== undefined && job.nextRunAtMs > 0 && <Time atMs={job.nextRunAtMs} isFuture />],
    ["Skipped runs", job !== undefined && job.skipped > 0 && job.skipped],
    ["Revision", revision],
    ["Updated", <Time atMs={updatedAtMs} />],
  ];
  return (
    <>
      <Properties class="service-summary" items={items} />
      {crash !== undefined && (
        <Notice tone="error" title="Its tasks keep failing">
          {crash.reason}
          {crash.taskId !== "" && (
            <p>
              <Link to={pathOf("tasks", crash.taskId)}>See why the last task failed</Link>
            </p>
          )}
        </Notice>
      )}
    </>
  );
}
