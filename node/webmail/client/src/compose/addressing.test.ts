// Tests of the sender, the recipients and the header of replies.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Heading, type ReplyKind, forwardSubject, ownAddresses, replyIdentity, replyRecipients, replyReferences, replySubject } from "./addressing";

const named = (...users: string[]) => users.map((user) => ({ name: null, email: `${user}@x.test` }));

function heading(fields: Partial<Heading>): Heading {
  return { from: named("eve"), to: named("ann"), cc: [], replyTo: [], followupTo: [], listPost: [], deliveredTo: ["ann@x.test"], ...fields };
}

const identities = [
  { email: "ann@x.test", name: "Ann", isPersonal: true },
  { email: "sales@x.test", name: "Ann", isPersonal: true },
  { email: "ann@xn--bcher-kva.test", name: "Ann", isPersonal: true },
  { email: "support@x.test", name: "Support", isPersonal: false },
  { email: "help@x.test", name: "Support", isPersonal: false },
  { email: "boss@x.test", name: "Boss", isPersonal: false },
  { email: "team@x.test", name: "Team", isPersonal: false },
];

function recipients(fields: Partial<Heading>, kind: ReplyKind, owner?: string): string {
  const from = replyIdentity(heading(fields), identities, owner);
  const { to, cc } = replyRecipients(heading(fields), kind, ownAddresses(identities, owner), from?.email);
  return [to, cc].map((list) => list.map(({ email }) => email.replace("@x.test", "")).join(",")).join(" / ");
}

function sender(fields: Partial<Heading>, owner?: string): string | undefined {
  return replyIdentity(heading(fields), identities, owner)?.email.replace("@x.test", "");
}

test("a reply honours Reply-To and lists", () => {
  assert.equal(recipients({ cc: named("bob") }, "sender"), "eve / ");
  assert.equal(recipients({ replyTo: named("desk") }, "sender"), "desk / ");
  assert.equal(recipients({ listPost: ["https://x.test/post", "mailto:list@x.test?subject=x"] }, "list"), "list / ");
  assert.equal(recipients({}, "list"), "eve / ");
  assert.equal(recipients({ cc: named("bob"), followupTo: named("list", "ann") }, "all"), "list / ");
});

test("a reply to all names nobody twice, and not the user", () => {
  assert.equal(recipients({ to: named("SALES", "bob", "eve"), cc: named("Bob", "ann", "carol") }, "all"), "eve / bob,carol");
});

test("a reply to one's own message goes to its recipients", () => {
  assert.equal(recipients({ from: named("ann"), to: named("bob"), cc: named("carol") }, "sender"), "bob / ");
  assert.equal(recipients({ from: named("ann"), to: named("bob"), cc: named("carol") }, "all"), "bob / carol");
  assert.equal(recipients({ from: named("ann") }, "all"), "ann / ");
  assert.equal(recipients({ from: named("ann"), replyTo: named("visitor") }, "sender"), "visitor / ");
});

test("a reply drops each spelling of own addresses", () => {
  const spelled = ["Ann@Bücher.test", '"ann"@x.test', "ann@X.TEST"].map((email) => ({ name: null, email }));
  assert.equal(recipients({ cc: [...named("ann+shop", "Sales+a+b", "bob+ann", "anna"), ...spelled] }, "all"), "eve / bob+ann,anna");
  assert.equal(recipients({ replyTo: named("ann", "desk", "sales+web") }, "sender"), "desk / ");
  assert.equal(recipients({ followupTo: named("ann+list", "list") }, "all"), "list / ");
  assert.equal(recipients({ from: named("ann+shop"), to: named("ann", "bob") }, "sender"), "bob / ");
  assert.equal(recipients({ to: named("support+7", "help", "bob"), cc: named("ann") }, "all", "support@x.test"), "eve / bob");
});

test("a reply always has a recipient", () => {
  assert.equal(recipients({ replyTo: named("ann") }, "sender"), "eve / ");
  assert.equal(recipients({ from: named("ann"), cc: named("bob") }, "sender"), "bob / ");
  assert.equal(recipients({ from: named("ann"), to: [] }, "all"), "ann / ");
  assert.equal(recipients({ from: [], to: named("ann", "bob") }, "all"), "bob / ");
});

test("a reply to all keeps groups and other mailboxes", () => {
  assert.equal(recipients({ to: named("team"), cc: named("support") }, "all"), "eve / team,support");
  assert.equal(recipients({ from: named("team"), to: named("eve"), cc: named("team"), deliveredTo: [] }, "all"), "eve / team");
});

test("a reply comes from the addressed alias", () => {
  assert.equal(sender({ to: named("bob", "Sales+web") }), "sales");
  assert.equal(sender({ to: named("list"), deliveredTo: ["sales@x.test"] }), "sales");
  assert.equal(sender({ to: named("boss"), cc: named("ann") }), "ann");
  assert.equal(sender({ from: named("support") }), "ann");
  assert.equal(sender({ from: named("support"), to: named("eve"), deliveredTo: [] }), "support");
});

test("a reply in a shared mailbox comes from it", () => {
  assert.equal(sender({ to: named("ann", "boss"), deliveredTo: [] }, "support@x.test"), "support");
  assert.equal(sender({ to: named("help") }, "support@x.test"), "help");
  assert.equal(sender({ to: named("bob") }, "bob@x.test"), "ann");
});

test("subjects get one prefix", () => {
  assert.equal(replySubject("AW: 回复：Re[2]: Plan"), "Re: Plan");
  assert.equal(replySubject("Report: May"), "Re: Report: May");
  assert.equal(forwardSubject("FW: Re: Plan"), "Fwd: Re: Plan");
});

test("references keep the first and the latest", () => {
  assert.deepEqual(replyReferences({ messageId: ["c@x"], inReplyTo: ["b@x"], references: null }), ["b@x", "c@x"]);
  assert.deepEqual(replyReferences({ messageId: ["bad id"], inReplyTo: null, references: ["a@x"] }), ["a@x"]);
  const references = Array.from({ length: 100 }, (_, at) => `${String(at)}@x`);
  const kept = replyReferences({ messageId: ["last@x"], inReplyTo: null, references });
  assert.deepEqual([kept.length, kept[0], kept[1], kept.at(-1)], [20, "0@x", "82@x", "last@x"]);
});
