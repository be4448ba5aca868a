CREATE EXTENSION amcheck;
CREATE TABLE items (id int PRIMARY KEY, tag int, count int, padding text);
INSERT INTO items SELECT id, id, 0, repeat('x', 200) FROM generate_series(1, 200) AS id;
CREATE INDEX by_tag ON items (tag);
CREATE FUNCTION check_items() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM bt_index_check('items_pkey', true), bt_index_check('by_tag', true);
    IF EXISTS (SELECT FROM verify_heapam('items')) THEN
        RAISE 'verify_heapam reports a problem' USING ERRCODE = 'data_corrupted';
    END IF;
END $$;
