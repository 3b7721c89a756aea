-- The same accounts and aliases as PostfixAdmin, iRedMail, mailcow and ISPmail store them, each with a domain of its own. The
-- tables have only the columns that matter for an import. All passwords are `correct horse`.

SET @bcrypt = '$2y$05$/H9uJurwirdKaIH9KOH0a.o81bjaLymLVRdec6kRdJqubKCtVVsYO';
SET @salted = '{SSHA512}hU8p5ExgdH8BCy9GvW4IoAKDSkZYmKzcORXgCAWfPj50qdCL1ErCj0lkSl6XFvyTukhfbJSG0tKY2lszTJnrz6BdxnQ=';
SET @name = 'Müller, "Ann" \\ 安';

CREATE DATABASE postfix CHARACTER SET utf8mb4;
USE postfix;
CREATE TABLE mailbox (username varchar(255) NOT NULL, password varchar(255) NOT NULL, name varchar(255) NOT NULL,
    quota bigint NOT NULL, active tinyint(1) NOT NULL);
CREATE TABLE alias (address varchar(255) NOT NULL, goto text NOT NULL, active tinyint(1) NOT NULL);
INSERT INTO mailbox VALUES ('ann@postfixadmin.test', MD5('correct horse'), @name, 1073741824, 1), ('bob@postfixadmin.test', @bcrypt, '', 0, 1),
    ('cid@postfixadmin.test', @bcrypt, '', 0, 1), ('gone@postfixadmin.test', @bcrypt, '', 0, 0),
    ('old@postfixadmin.test', ENCRYPT('correct horse', 'ab'), '', 0, 1);
INSERT INTO alias VALUES ('ann@postfixadmin.test', 'ann@postfixadmin.test,ann#postfixadmin.test@autoreply.postfixadmin.test', 1),
    ('bob@postfixadmin.test', 'bob@postfixadmin.test,far@elsewhere.test', 1), ('cid@postfixadmin.test', 'far@elsewhere.test', 1),
    ('gone@postfixadmin.test', 'gone@postfixadmin.test', 1), ('former@postfixadmin.test', 'ann@postfixadmin.test', 0),
    ('sales@postfixadmin.test', 'ann@postfixadmin.test,bob@postfixadmin.test', 1), ('@postfixadmin.test', 'ann@postfixadmin.test', 1);

CREATE DATABASE vmail CHARACTER SET utf8mb4;
USE vmail;
CREATE TABLE mailbox LIKE postfix.mailbox;
CREATE TABLE alias (address varchar(255) NOT NULL, active tinyint(1) NOT NULL);
CREATE TABLE forwardings (address varchar(255) NOT NULL, forwarding varchar(255) NOT NULL,
    domain varchar(255) NOT NULL DEFAULT 'iredmail.test', active tinyint(1) NOT NULL DEFAULT 1);
INSERT INTO mailbox VALUES ('ann@iredmail.test', @salted, @name, 1024, 1), ('bob@iredmail.test', @salted, '', 0, 1),
    ('cid@iredmail.test', @salted, '', 0, 1), ('gone@iredmail.test', @salted, '', 0, 0);
INSERT INTO alias VALUES ('sales@iredmail.test', 1), ('former@iredmail.test', 0);
INSERT INTO forwardings (address, forwarding) VALUES ('ann@iredmail.test', 'ann@iredmail.test'),
    ('bob@iredmail.test', 'bob@iredmail.test'), ('sales@iredmail.test', 'ann@iredmail.test'),
    ('bob@iredmail.test', 'far@elsewhere.test'), ('cid@iredmail.test', 'far@elsewhere.test'),
    ('gone@iredmail.test', 'gone@iredmail.test'), ('former@iredmail.test', 'ann@iredmail.test'),
    ('sales@iredmail.test', 'bob@iredmail.test'), ('iredmail.test', 'ann@iredmail.test'),
    ('list@iredmail.test', 'list@iredmail.test');

CREATE DATABASE mailcow CHARACTER SET utf8mb4;
USE mailcow;
CREATE TABLE mailbox (username varchar(255) NOT NULL, password varchar(255) NOT NULL, name varchar(255), quota bigint NOT NULL,
    kind varchar(100) NOT NULL, active tinyint(1) NOT NULL);
CREATE TABLE alias LIKE postfix.alias;
SET @hash = CONCAT('{BLF-CRYPT}', @bcrypt);
INSERT INTO mailbox VALUES ('ann@mailcow.test', @hash, @name, 1073741824, '', 1), ('bob@mailcow.test', @hash, NULL, 0, '', 1),
    ('cid@mailcow.test', @hash, NULL, 0, '', 2), ('gone@mailcow.test', @hash, NULL, 0, '', 0),
    ('room@mailcow.test', '', 'Room', 0, 'location', 1);
INSERT INTO alias VALUES ('ann@mailcow.test', 'ann@mailcow.test', 1), ('bob@mailcow.test', 'bob@mailcow.test,far@elsewhere.test', 1),
    ('cid@mailcow.test', 'far@elsewhere.test', 1), ('gone@mailcow.test', 'gone@mailcow.test', 1),
    ('former@mailcow.test', 'ann@mailcow.test', 0), ('sales@mailcow.test', 'ann@mailcow.test,bob@mailcow.test', 1),
    ('noreply@mailcow.test', 'null@localhost', 1);

CREATE DATABASE mailserver CHARACTER SET utf8;
USE mailserver;
CREATE TABLE virtual_users (email varchar(100) NOT NULL, password varchar(150) NOT NULL, quota int NOT NULL);
CREATE TABLE virtual_aliases (source varchar(100) NOT NULL, destination varchar(100) NOT NULL);
INSERT INTO virtual_users VALUES ('ann@ispmail.test', @hash, 1073741824), ('bob@ispmail.test', @hash, 0), ('cid@ispmail.test', @hash, 0);
INSERT INTO virtual_aliases VALUES ('sales@ispmail.test', 'ann@ispmail.test'), ('bob@ispmail.test', 'bob@ispmail.test'),
    ('bob@ispmail.test', 'far@elsewhere.test'), ('cid@ispmail.test', 'far@elsewhere.test'), ('sales@ispmail.test', 'bob@ispmail.test');
