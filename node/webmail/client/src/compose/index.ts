// Writing and sending mail. Reading order: `content`, `draft` with `local`, `versions` and `fate` (how a draft is kept),
// `submission` and `sending`, `begin` (replies and forwards), `windows`, and the components.

export { parseMailto } from "./mailto";
export { compose, composeMailto, editAsNew, editDraft, forward, reply, sendMailto, sendPlain } from "./begin";
export { ComposeHost } from "./ComposeHost";
export { scheduledAt, scheduledCount } from "./scheduled";
export { ScheduledNotice, ScheduledView } from "./ScheduledView";
export { handOverDrafts, saveDrafts } from "./windows";
export { WritingSettings } from "./WritingSettings";
