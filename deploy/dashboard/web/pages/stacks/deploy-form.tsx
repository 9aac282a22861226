// The form of a deploy: its files with their errors, the variables and the options.

import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import {
  type DeployAction,
  type FileProblem,
  STACK_FILE_BYTES_MAX,
  type StackFiles,
} from "../../../api/stack-files.ts";
import { Field } from "../../actions/field.tsx";
import { openStream, useIsConnected } from "../../connection/calls.ts";
import { Editor } from "../../editor/editor.tsx";
import { useDenial } from "../../permissions.ts";
import { Link, pathOf } from "../../router.tsx";
import { Notice } from "../../ui/status.tsx";
import type { Draft } from "./drafts.ts";
import { FileNotices, fileLabel } from "./file-notices.tsx";

const CHECK_DELAY_MS = 600;
const TOO_LARGE = `The file is larger than ${STACK_FILE_BYTES_MAX / 1024} KiB. Deploy it with the CLI.`;

export interface DeployFormProps {
  readonly action: DeployAction;
  /** Undefined if the user chooses the stack's name. */
  readonly stored: StackFiles | undefined;
  readonly onEdit: (change: Partial<Draft>) => void;
  readonly onDiscard: (() => void) | undefined;
  readonly onVariables: (variables: string) => void;
  readonly onSubmit: () => void;
}

export function DeployForm({ action, onDiscard, onEdit, onSubmit, onVariables, stored }: DeployFormProps): VNode {
  const { files, replaces, stack, variables } = action;
  const { allow = [], variables: needed = [] } = stored?.source ?? {};
  const { size } = new Blob(files.map(({ text }) => text));
  const obstacle = useDenial("deploy", stack || undefined) ?? (size > STACK_FILE_BYTES_MAX ? TOO_LARGE : undefined);
  const isComplete = size > 0 && obstacle === undefined;
  const problems = useProblems(isComplete ? action : undefined);
  const faulty = files.find(({ name }) => name === problems?.[0]?.file) ?? files.at(-1);
  const isReplaced = stored !== undefined && replaces !== stored.current;
  const option = (name: "prune" | "allow", label: string): VNode => (
    <label class="action-check">
      <input
        type="checkbox"
        checked={action[name] === true}
        onChange={(event) => onEdit({ [name]: event.currentTarget.checked })}
      />
      {label}
    </label>
  );
  // The button takes the place of "Back", so it ignores the second click of a double click.
  const discard = onDiscard && (
    <button type="button" class="action-back" onClick={(event) => event.detail < 2 && onDiscard()}>
      Discard my edits
    </button>
  );
  const submit = (event: Event): void => {
    event.preventDefault();
    onSubmit();
  };
  const use = needed.length === 0 ? "Optional values for ${NAME} in the file" : `This file needs ${needed.join(", ")}`;
  return (
    <form onSubmit={submit}>
      <div class="action-body rows">
        {stored === undefined ? (
          <Field
            label="Stack name"
            hint="If a stack has this name, it is updated."
            isRequired
            value={stack}
            onInput={(text) => onEdit({ stack: text })}
          />
        ) : (
          <FileNotices {...stored} />
        )}
        {files.map((file, index) => (
          <Editor
            key={index}
            label={fileLabel(file, files)}
            isYaml
            value={file.text}
            problems={file === faulty ? problems : undefined}
            onInput={(text) => onEdit({ files: files.with(index, { ...file, text }) })}
          />
        ))}
        <Field
          label="Variables"
          hint={`${use}. Write one NAME=VALUE per line, without quotes. Leave out those that the stack stores.`}
          placeholder={needed.map((name) => `${name}=…`).join("\n")}
          rows={Math.min(8, Math.max(2, needed.length))}
          value={variables}
          onInput={onVariables}
        />
        <Field
          label="Settings to ignore"
          hint="If an error asks for --ignore, enter its names to deploy without those settings."
          value={action.ignore ?? ""}
          onInput={(ignore) => onEdit({ ignore })}
        />
        <Field
          label="Message"
          hint="Optional. The list of releases shows it."
          value={action.message ?? ""}
          onInput={(message) => onEdit({ message })}
        />
        {option("prune", "Remove the stack's services that are not in this file")}
        {allow.length > 0 && option("allow", `Allow these privileges: ${allow.join(", ")}`)}
        {obstacle !== undefined && <Notice tone="error">{obstacle}</Notice>}
        {isReplaced && <Replaced stack={stack} stored={stored} onEdit={onEdit} />}
      </div>
      <footer class="action-footer">
        {discard}
        <button type="submit" class="primary" disabled={!isComplete || isReplaced}>
          Review
        </button>
      </footer>
    </form>
  );
}

function Replaced({
  onEdit,
  stack,
  stored,
}: Pick<DeployFormProps, "onEdit"> & { readonly stack: string; readonly stored: StackFiles }): VNode {
  const { author, current, source } = stored;
  const event = author === undefined ? "The stack was removed" : `${author} deployed release ${current}`;
  return (
    <Notice tone="warning" title={`${event} while you were editing`}>
      <div class="rows">
        <p>
          Deploying your file undoes that. Your edits stay here while you{" "}
          <Link to={pathOf("stacks", stack, "file")}>read the current file</Link>.
        </p>
        <p>
          <button type="button" onClick={() => onEdit({ replaces: current, version: source?.number, allow: false })}>
            Continue with my file
          </button>
        </p>
      </div>
    </Notice>
  );
}

/** Has the server load the files whenever the user stops typing. If it cannot, the plan still reports any error. */
function useProblems(action: DeployAction | undefined): readonly FileProblem[] | undefined {
  const [problems, setProblems] = useState<readonly FileProblem[]>();
  const json = useIsConnected() && action !== undefined ? JSON.stringify(action) : undefined;
  useEffect(() => {
    if (json === undefined) return undefined;
    const found: FileProblem[] = [];
    const listener = { onItem: (item: FileProblem) => void found.push(item), onEnd: () => setProblems(found) };
    const timer = setTimeout(() => (stop = openStream("stackCheck", { action: json }, listener).close), CHECK_DELAY_MS);
    let stop = (): void => clearTimeout(timer);
    return () => stop();
  }, [json]);
  return json === undefined ? undefined : problems;
}
