// What a user should know about a stored file before deploying it.

import type { VNode } from "preact";
import type { StackFiles, StackText } from "../../../api/stack-files.ts";
import { Notice } from "../../ui/status.tsx";

const EXTENSION_EXAMPLE = `services:
  web:
    x-tsswarm:
      routes: ["shop.example.com:80"]
      autoscale: { min: 2, max: 20, requests: 100 }`;

export function fileLabel({ name }: StackText, all: readonly StackText[]): string {
  return all.length === 1 ? "Stack file" : `Stack file ${name}`;
}

export function FileNotices({ current, differences, hasServices, missing, source }: StackFiles): VNode {
  const inputs = (isKept: boolean, title: string): VNode | false => {
    const texts = source?.localInputs.filter((each) => each.isKept === isKept).map(({ text }) => text) ?? [];
    return (
      texts.length > 0 && (
        <Notice tone={isKept ? "neutral" : "warning"} title={title}>
          {texts.join("\n")}
        </Notice>
      )
    );
  };
  return (
    <>
      {source === undefined && hasServices && (
        <Notice tone="neutral" title={`No file is stored${missing === undefined ? "" : ` (${missing})`}`}>
          Paste the stack's Compose file into the editor, or deploy it with tsswarm stack deploy. Both store the file.
        </Notice>
      )}
      {source !== undefined && current > 0 && source.number !== current && (
        <Notice tone="neutral" title={`This is release ${source.number}. The current one is ${current}.`}>
          Deploying it does not bring back earlier data or earlier values of secrets.
        </Notice>
      )}
      {differences.length > 0 && (
        <Notice tone="warning" title={`The running stack differs from release ${current}`}>
          <div class="rows">
            <p>A deploy can undo these changes, unless you add them to the file.</p>
            <pre>{differences.join("\n")}</pre>
            <details>
              <summary>How to write routes and autoscaling</summary>
              <pre>{EXTENSION_EXAMPLE}</pre>
            </details>
          </div>
        </Notice>
      )}
      {inputs(false, "The file needs local files that the browser does not have")}
      {inputs(true, "Local files are not read again")}
    </>
  );
}
