// The views of the task page.

export type TaskViews = Readonly<Record<never, never>>;

export type TaskStreams = Readonly<Record<never, never>>;
