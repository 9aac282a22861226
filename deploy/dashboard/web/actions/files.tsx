// The buttons and forms that create secrets and configs, and replace their content.

import type { VNode } from "preact";
import type { ConfigContent, FileNoun } from "../../api/files.ts";
import type { FileRow } from "../../api/resources.ts";
import { useOwnsStack } from "../permissions.ts";
import { ActionButton } from "./button.tsx";
import { useContent } from "./content.tsx";
import { Field } from "./field.tsx";
import { type Frame, Initial } from "./form.tsx";
import { useFields } from "./forms.tsx";

export function CreateFileButton({ noun }: { readonly noun: FileNoun }): VNode {
  const form = (frame: Frame): VNode => <CreateForm noun={noun} frame={frame} />;
  return (
    <ActionButton
      class="small"
      label={`New ${noun}`}
      title={`Create a ${noun}`}
      confirm="Create"
      kind="create-file"
      form={form}
    />
  );
}

function CreateForm({ frame, noun }: { readonly noun: FileNoun; readonly frame: Frame }): VNode {
  const { bind, edited } = useFields({});
  const { name = "", stack = "" } = edited;
  const { data, fields } = useContent(noun);
  const isDeployer = useOwnsStack() !== undefined;
  return frame(
    <>
      <div class="action-pairs">
        <Field label="Name" isRequired {...bind("name")} />
        <Field label="Stack" placeholder={isDeployer ? "" : "None"} isRequired={isDeployer} {...bind("stack")} />
      </div>
      {isDeployer && <p class="muted">The name must begin with {stack || "STACK"}_.</p>}
      {fields}
    </>,
    data === "" ? undefined : { kind: "create-file", noun, name, stack, data },
  );
}

export function SetFileButton({ file, ...look }: { readonly file: FileRow; readonly class?: string }): VNode {
  const { id, kind, name, stack } = file;
  const form = (frame: Frame): VNode =>
    kind === "secret" ? (
      <SetForm file={file} frame={frame} />
    ) : (
      <Initial view="configContent" params={{ id }} frame={frame}>
        {(current) => <SetForm file={file} current={current} frame={frame} />}
      </Initial>
    );
  const [label, title] = kind === "secret" ? ["Set value", `Set the value of ${name}`] : ["Edit", `Edit ${name}`];
  return (
    <ActionButton {...look} stack={stack} label={label} title={title} confirm="Save" kind="set-file" form={form} />
  );
}

function SetForm({
  current,
  file,
  frame,
}: {
  readonly file: FileRow;
  readonly current?: ConfigContent;
  readonly frame: Frame;
}): VNode {
  const { data, fields } = useContent(file.kind, current);
  const { version } = current ?? file;
  return frame(fields, data === "" ? undefined : { kind: "set-file", noun: file.kind, name: file.name, version, data });
}
