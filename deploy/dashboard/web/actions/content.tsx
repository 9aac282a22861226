// The fields for the content of a secret or config: typed text, or a file that is sent byte for byte.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { ConfigContent, FileNoun } from "../../api/files.ts";
import { Editor } from "../editor/editor.tsx";
import { useId } from "../ui/id.ts";
import { Notice } from "../ui/status.tsx";
import { Field } from "./field.tsx";

/** Only limits what the page reads. The server has the exact limits. */
const UPLOAD_BYTES_MAX = 2 ** 20;
const CHUNK_BYTES = 8_192;

interface Upload {
  readonly data: string;
  readonly message: string;
}

/** `data` is Base64, and empty while there is nothing to store. */
export function useContent(noun: FileNoun, current?: ConfigContent): { readonly data: string; readonly fields: VNode } {
  const id = useId();
  const { obstacle = "", text: initial = "" } = current ?? {};
  const [text, setText] = useState(initial);
  const [upload, setUpload] = useState<Upload>();
  if (upload !== undefined) {
    const discard = (
      <button type="button" onClick={() => setUpload(undefined)}>
        Discard
      </button>
    );
    return {
      data: upload.data,
      fields: (
        <Notice tone={upload.data === "" ? "error" : "neutral"} action={discard}>
          {upload.message}
        </Notice>
      ),
    };
  }
  const hint = /\s$/.test(text)
    ? "It ends with a space or line break, which is stored too."
    : "It cannot be shown again.";
  const fields = (
    <>
      {noun === "secret" && <Field label="Value" rows={3} hint={hint} value={text} onInput={setText} />}
      {noun === "config" && obstacle === "" && <Editor label="Content" value={text} onInput={setText} />}
      {obstacle !== "" && <Notice tone="neutral">{obstacle} Replace it with a file.</Notice>}
      <div class="action-field">
        <label for={id}>{obstacle === "" ? "Or upload a file" : "Upload a file"}</label>
        <input id={id} type="file" onChange={(event) => void read(event.currentTarget.files?.[0]).then(setUpload)} />
      </div>
    </>
  );
  return { data: text === initial ? "" : base64(new TextEncoder().encode(text)), fields };
}

async function read(file: File | undefined): Promise<Upload | undefined> {
  if (file === undefined) return undefined;
  const { name, size } = file;
  if (size === 0 || size > UPLOAD_BYTES_MAX)
    return { data: "", message: `${name} is ${size === 0 ? "empty" : "too large"}.` };
  return file.arrayBuffer().then(
    (bytes) => ({ data: base64(new Uint8Array(bytes)), message: `The content comes from ${name}.` }),
    () => ({ data: "", message: `${name} could not be read.` }),
  );
}

function base64(bytes: Uint8Array): string {
  let binary = "";
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES)
    binary += String.fromCharCode(...bytes.subarray(at, at + CHUNK_BYTES));
  return btoa(binary);
}
