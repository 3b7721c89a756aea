// The reading pane: a conversation with its messages, notices and attachments.

export { Conversation } from "./Conversation";
