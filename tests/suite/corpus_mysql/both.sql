-- What MariaDB and MySQL have in common. The dump program can print every value in `plain` and `later`.
SET sql_mode = 'ALLOW_INVALID_DATES,NO_AUTO_VALUE_ON_ZERO', time_zone = '+05:30';
CREATE DATABASE plain CHARACTER SET latin1;
CREATE DATABASE later CHARACTER SET utf8mb4;
CREATE DATABASE exact CHARACTER SET cp1250;
CREATE USER clerk@localhost IDENTIFIED BY 'secret';

USE plain;
CREATE TABLE numbers(id INT AUTO_INCREMENT PRIMARY KEY, big BIGINT UNSIGNED, z INT(5) ZEROFILL, y YEAR,
  d DOUBLE, fixed FLOAT(7,3), money DECIMAL(65,30), bits BIT(32));
INSERT INTO numbers VALUES (0, 18446744073709551615, 4, 0, 1.7976931348623157e308, 1.2345, 1e-30, 0x4E554C4C),
  (1, 0, 0, 2155, -0e0, 0, -99999.5, 0), (7, NULL, NULL, NULL, 5e-324, NULL, NULL, NULL),
  (8, 1, 1, 1901, -1.2345678901234567e-14, 1, 1, 1);
CREATE TABLE times(d DATE, t DATETIME(6), s TIMESTAMP(3) NULL, span TIME(1));
INSERT INTO times VALUES ('2021-04-31', '2021-02-30 01:02:03.000004', '2020-01-01 00:00:00.120', '-838:59:59'),
  ('0000-00-00', '2021-00-00 00:00:00', 0, 0), (NULL, NULL, NULL, NULL);
CREATE TABLE `odd ``(é), 'name`(`a, b` TEXT CHARACTER SET utf8mb4, l VARCHAR(9), pad CHAR(4), b VARBINARY(9),
  e ENUM('2', '1', 'b,''c'), s SET('x', 'é') CHARACTER SET utf8mb4, p POINT, j JSON,
  v INT AS (LENGTH(l)) VIRTUAL, kept INT AS (LENGTH(b)) STORED, hidden INT DEFAULT 3 INVISIBLE);
INSERT INTO `odd ``(é), 'name`(`a, b`, l, pad, b, e, s, p, j, hidden) VALUES
  ('🙂 it''s "(\0\Z\t\r\n\\;\nUSE `x`;', _latin1 0x819DE9, 'a ', 0x00FF275C, '1', 'x,é', POINT(1, 2),
    JSON_OBJECT('a', 2.50, 'b', 0.1e0 + 0.2e0, 'c', '2.50"é'), 4),
  ('NULL', 'NULL', '', 'NULL', 'none of them', '', NULL, 'null', NULL),
  ('--lifeboat-end--', '', NULL, '', NULL, NULL, NULL, NULL, 0);
CREATE TABLE nothing(a INT);
CREATE TABLE twice(a INT) ENGINE = MyISAM;
INSERT INTO twice VALUES (1), (1), (NULL);
CREATE TABLE sink(a INT) ENGINE = BLACKHOLE;
CREATE TABLE attic(a INT) ENGINE = ARCHIVE;
INSERT INTO attic VALUES (1);
CREATE TABLE parts(a INT PRIMARY KEY) PARTITION BY HASH(a) PARTITIONS 2;
INSERT INTO parts VALUES (1), (2);

CREATE TABLE customer(id INT PRIMARY KEY, name VARCHAR(9));
INSERT INTO customer VALUES (1, 'original'), (2, 'b');
CREATE TABLE orders(id INT AUTO_INCREMENT PRIMARY KEY, customer INT, KEY own(customer),
  CONSTRAINT buyer FOREIGN KEY (customer) REFERENCES customer(id));
CREATE TABLE item(orders INT, KEY own(orders), CONSTRAINT part FOREIGN KEY (orders) REFERENCES orders(id));
SET foreign_key_checks = 0;
INSERT INTO orders VALUES (1, 1), (2, 404);
INSERT INTO item VALUES (1);
CREATE TABLE log(id INT);
GRANT SELECT ON plain.orders TO clerk@localhost;
DELIMITER //
CREATE TRIGGER plain.noted AFTER INSERT ON plain.orders FOR EACH ROW BEGIN
  -- It's a comment.
  INSERT INTO plain.log VALUES (NEW.id);
END//
CREATE PROCEDURE tidy() BEGIN /* It's a comment. */ DELETE FROM plain.log; END//
DELIMITER ;
CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DELETE FROM plain.log;
CREATE FUNCTION seven() RETURNS INT DETERMINISTIC RETURN 7;
CREATE TABLE later.note(id INT);
INSERT INTO later.note VALUES (1);
CREATE VIEW names AS SELECT name FROM customer JOIN later.note USING (id);
-- A view over the view and the function of a database that is restored after its own.
USE later;
CREATE VIEW across AS SELECT name, plain.seven() AS n FROM plain.names;

USE exact;
CREATE TABLE floats(f FLOAT, g FLOAT UNSIGNED);
INSERT INTO floats VALUES (1.2345678, 16777215), (3.402823466e38, 1e-45), (-0e0, NULL), (1e14, 0.1);
CREATE TABLE texts(jp CHAR(2) CHARACTER SET cp932, pl VARCHAR(2), sj TEXT CHARACTER SET sjis,
  euc TEXT CHARACTER SET ujis, wide VARCHAR(4) CHARACTER SET utf16, e ENUM('a', 'ł') CHARACTER SET utf16);
INSERT INTO texts VALUES (_cp932 0x8790, _cp1250 0x81, _sjis 0x5C955C, _ujis 0xA1C0, '\n🙂', 'ł'),
  ('', '', '', '', '', 'a'), (NULL, NULL, NULL, NULL, NULL, NULL);
